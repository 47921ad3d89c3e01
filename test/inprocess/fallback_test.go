// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"log/slog"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/internal/plugin/fallback"
	"github.com/longshore-go/longshore/internal/plugin/inproc"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/nats"
	"github.com/longshore-go/longshore/plugins/pipe"
	"github.com/longshore-go/longshore/plugins/pulsar"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/zmq"
)

func TestBundledPluginsDeclareWhatIsAssumedOfTheirOldVersions(t *testing.T) {
	for _, transport := range []pluginapi.Transport{file.New(), kafka.New(), mqtt.New(), nats.New(), pipe.New(), pulsar.New(), rabbitmq.New(), zmq.New()} {
		t.Run(transport.Describe().Name, func(t *testing.T) {
			g, err := inproc.New(transport, inproc.Options{Endpoint: "e", Generation: 1, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			defer g.End(t.Context())
			got := g.Description()
			want := fallback.For(got.GetName())
			if got.GetName() == file.Name {
				want.Tools.Watches[0].Options = `{"start": "auto"}` // old versions need no start, and refuse this one
			}
			if !proto.Equal(got.GetTools(), want.Tools) {
				t.Errorf("got tools %v, want %v", got.GetTools(), want.Tools)
			}
			if diff := cmp.Diff(got.CloudEventsPrefix, want.CloudEventsPrefix); diff != "" {
				t.Errorf("CloudEvents prefix (-got +want):\n%s", diff)
			}
		})
	}
}
