// SPDX-License-Identifier: Apache-2.0

package service

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// Plugins also validate the retry policy. They must accept the defaults, even if the host does all the retries.
func TestBundledTransportsAcceptTheDefaults(t *testing.T) {
	type object = map[string]any
	file, pulsar := object{"path": filepath.Join(t.TempDir(), "orders.ss")}, object{"url": "pulsar://127.0.0.1:1"}
	sqs := object{"endpoint": "http://127.0.0.1:1", "region": "us-east-1", "access_key_id": "a", "secret_access_key": "unused"}
	for name, tt := range map[string]struct {
		settings, options object
		retries           string
	}{
		"file replay":        {file, object{"replay": true}, "local"},
		"file group":         {file, object{"group": "g"}, "native"},
		"pulsar exclusive":   {pulsar, object{"subscription": "g", "type": "exclusive"}, "local"},
		"pulsar ack timeout": {pulsar, object{"subscription": "g", "type": "shared", "ack_timeout": "30s"}, "local"},
		"pulsar shared":      {pulsar, object{"subscription": "g", "type": "shared"}, "native"},
		"mqtt":               {object{"url": "mqtt://127.0.0.1:1", "client_id": "c", "session_expiry": "1h"}, object{}, "local"},
		"zmq":                {object{"pattern": "queue", "connect": []string{"tcp://127.0.0.1:1"}}, object{}, "local"},
		"kafka":              {object{"brokers": "127.0.0.1:1"}, object{"group": "g"}, "local"},
		"rabbitmq":           {object{"url": "amqp://127.0.0.1:1"}, object{}, "local"},
		"nats":               {object{"url": "nats://127.0.0.1:1"}, object{"group": "g"}, "native"},
		"postgres":           {object{"url": "postgres://127.0.0.1:1"}, object{"group": "g"}, "native"},
		"sqs":                {sqs, object{}, "local"},
	} {
		t.Run(name, func(t *testing.T) {
			transport := strings.Fields(name)[0]
			plugin := host.Plugin{Name: transport, Path: programtest.Path(t, "./plugins/"+transport+"/longshore-transport-"+transport)}
			tables, err := Service{Register: func(h *host.Host) {
				host.Handle(h.Endpoint("shop", plugin, tt.settings).Subscription("orders", host.Options(tt.options)), giveUp)
			}}.NewHost(storage.Config{Path: "orders.db"}.Unopened(), hosttest.Logger(t)).Explain(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got := tables[0].Profiles[0].Overview.Retries; !strings.HasPrefix(got, tt.retries) || len(tables[0].Findings) > 0 {
				t.Errorf("retries are %q with the warnings %v, want %s and none", got, tables[0].Findings, tt.retries)
			}
		})
	}
}
