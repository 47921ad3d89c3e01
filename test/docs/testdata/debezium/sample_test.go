// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/hosttest"
)

// sample is Debezium's real output; see README.txt.
type sample struct {
	Schemas []sr.SubjectSchema
	Records map[string][]record // by format
}

type record struct {
	Partition, Offset int
	Key, Value        []byte
	Headers           core.Headers
}

func readSample(t *testing.T) (s sample) {
	t.Helper()
	file, err := os.Open("sample.json.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	text, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.NewDecoder(text).Decode(&s); err != nil {
		t.Fatal(err)
	}
	return s
}

// messages returns a format's records as the Kafka transport delivers them. The in-memory broker has
// no offsets for the inbox to use, so the ID header stands in for them.
func (s sample) messages(format string) (messages []hosttest.Message) {
	for _, r := range s.Records[format] {
		m := hosttest.Message{Payload: r.Value, Headers: r.Headers, Scope: fmt.Sprint(r.Partition)}
		m = m.With("partition-key", string(r.Key))
		m = m.With(core.IDHeader, fmt.Sprint(r.Partition, "/", r.Offset))
		if r.Value == nil {
			m = m.With(core.NullHeader, "true")
		}
		messages = append(messages, m)
	}
	return messages
}

func (s sample) serveSchemas(t *testing.T) *srfake.Registry {
	server := srfake.New()
	t.Cleanup(server.Close)
	for _, schema := range s.Schemas {
		server.SeedSchema(schema.Subject, schema.Version, schema.ID, schema.Schema)
	}
	return server
}
