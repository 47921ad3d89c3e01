// SPDX-License-Identifier: Apache-2.0

package inprocess_test

import (
	"context"
	"encoding/binary"
	"log/slog"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
	"google.golang.org/protobuf/types/known/sourcecontextpb"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/schemaregistry"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// sourceFile has only an optional field, like a protobuf message.
type sourceFile struct {
	FileName string `json:",omitempty"`
}

func (f sourceFile) GetFileName() string { return f.FileName }

func TestFramedJSONIsReadLikePlainJSON(t *testing.T) {
	t.Run("struct", testFramedJSON[sourceFile])
	t.Run("protobuf", testFramedJSON[*sourcecontextpb.SourceContext])
}

func testFramedJSON[T interface{ GetFileName() string }](t *testing.T) {
	fake := srfake.NewRegistry()
	id, _, err := fake.RegisterSchema("files-value", sr.Schema{Type: sr.TypeJSON, Schema: "{}"})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(fake.Handler())
	defer server.Close()
	registry, err := schemaregistry.New(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	var (
		log logtest.Log
		got []string
	)
	broker, h := hosttest.NewBroker(), host.New(servicetest.WithJournal(t), host.WithCodec(registry.Codec()), host.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	host.Handle(h.Endpoint("in", broker.Plugin(), nil).Subscription("files"), func(_ context.Context, m *host.Message[T]) error {
		got = append(got, m.Value.GetFileName())
		return nil
	})
	hosttest.Start(t, h, broker)
	frame := string(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)))
	for _, body := range []string{"\ufeff" + `{"fileName":"é"}`, "{\"fileName\":\"\xe9\"}", `{"fileName":""}`, `{"payload":{"fileName":"a"}}`} {
		broker.Handled(t, "files", hosttest.Text(frame+body))
	}
	if diff := cmp.Diff([]string{"é", "", ""}, got); diff != "" {
		t.Errorf("values (-want +got):\n%s", diff)
	}
	for _, want := range []string{"not valid UTF-8", "no member of the JSON object matches"} {
		if len(log.Lines(want)) != 1 {
			t.Errorf("got the records %q, want one with %q", log.Lines("L-DEC"), want)
		}
	}
}
