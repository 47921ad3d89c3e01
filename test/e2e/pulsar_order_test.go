// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// Message a2 fails once while all messages are in flight. It is redelivered in the order that Explain describes.
func TestOrderOverPulsar(t *testing.T) {
	t.Parallel()
	const sent, rewinds = "a1 b1 a2 b2 a3 b3", "the partition rewinds, so later messages are redelivered too"
	for kind, tt := range map[string]struct{ explained, want string }{
		settings.TypeShared:    {"redelivered in any order", sent + " a2"},
		settings.TypeKeyShared: {"redelivered after the messages in flight", sent + " a2"},
		settings.TypeExclusive: {rewinds, "a1 b1 a2 b2 a2 b2 a3 b3"},
		settings.TypeFailover:  {rewinds, "a1 b1 a2 b2 a2 b2 a3 b3"},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			b, topic := pulsarShared.Broker(t), rand.Text()
			received := func(s *servicetest.Service) uint64 { return s.Health().Endpoints[0].Subscriptions[0].Counters.Received }
			declare := func() *servicetest.Service {
				s, seen := servicetest.NewLossy(t), map[string]int{} // other subscriptions never nack without a delay
				in := s.Endpoint("in", host.Plugin{Name: "pulsar", Path: pulsarPlugin(t)}, settings.Settings{URL: settings.URL(b.URL()), DefaultSubscription: pulsarSub})
				s.Handle(in.Subscription(topic, host.Window(100, 0), host.Options(fromEarliest(kind))), func(m *host.Message[[]byte]) error {
					name := string(m.Value)
					seen[name]++
					switch {
					case name == "a2" && seen[name] == 1:
						waittest.Within(waittest.Timeout, func() bool { return received(s) >= 6 })
						return host.Retry(nil)
					case name == "b2": // b2 keeps the worker busy until the retry of a2 has arrived
						waittest.Within(waittest.Timeout, func() bool { return received(s) > 6 })
					}
					return nil
				})
				return s
			}
			tables, err := declare().Explain(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			rows := tables[0].Profiles[0].Rows
			if got := rows[slices.IndexFunc(rows, func(r core.Row) bool { return r.Outcome == "retry" })].Order; got != tt.explained {
				t.Errorf("Explain says %q, want %q", got, tt.explained)
			}

			var ms []*lib.ProducerMessage
			for name := range strings.FieldsSeq(sent) {
				ms = append(ms, &lib.ProducerMessage{Payload: []byte(name), Key: name[:1]})
			}
			newPulsarPeer(t, b).put(lib.ProducerOptions{Topic: topic, DisableBatching: true}, ms...)
			s := declare()
			s.Start()
			b.AwaitBacklog(topic, pulsarSub, 0)
			s.Cancel()
			s.ExpectCleanExit()
			var names []string
			for _, run := range s.Runs() {
				names = append(names, strings.Fields(run)[2])
			}
			// If the partition rewinds before the worker takes b2, then b2 runs only once.
			if got := strings.Join(names, " "); got != tt.want && got != strings.Replace(tt.want, "b2 a2 b2", "a2 b2", 1) {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}
