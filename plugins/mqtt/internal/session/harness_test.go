// SPDX-License-Identifier: Apache-2.0

package session

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/client"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// wire is a fake connection that records the packets written to it.
type wire struct {
	mu      sync.Mutex
	written bytes.Buffer
}

func (w *wire) Subscribe(id uint16, s *paho.Subscribe) bool {
	p := s.Packet()
	p.PacketID = id
	return w.send(p)
}

func (w *wire) Unsubscribe(id uint16, filter string) bool {
	return w.send(&packets.Unsubscribe{PacketID: id, Topics: []string{filter}})
}

func (w *wire) send(p packets.Packet) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, err := p.WriteTo(&w.written)
	return err == nil
}

// sent describes the packets written since the last call.
func (w *wire) sent(t *testing.T) []string {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []string
	for w.written.Len() > 0 {
		p, err := packets.ReadPacket(&w.written)
		if err != nil {
			t.Fatal(err)
		}
		switch c := p.Content.(type) {
		case *packets.Subscribe:
			for _, s := range c.Subscriptions {
				id := 0
				if c.Properties.SubscriptionIdentifier != nil {
					id = *c.Properties.SubscriptionIdentifier
				}
				out = append(out, fmt.Sprintf("%d: subscribe %s as %d, QoS %d, handling %d, no local %v, as published %v",
					c.PacketID, s.Topic, id, s.QoS, s.RetainHandling, s.NoLocal, s.RetainAsPublished))
			}
		case *packets.Unsubscribe:
			out = append(out, fmt.Sprintf("%d: unsubscribe %s", c.PacketID, strings.Join(c.Topics, " ")))
		default:
			t.Fatalf("%v", p)
		}
	}
	return out
}

// target is a fake route that records the granted QoS and any failure.
type target struct {
	mu      sync.Mutex
	granted []byte
	failed  *core.Fault
}

func (r *target) Grant(qos byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.granted = append(r.granted, qos)
}

func (r *target) Fail(f *core.Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = f
}

// fullFeatured holds the limits of a server that supports every feature.
var fullFeatured = client.Limits{MaximumQoS: 2, Wildcards: true, Shared: true, Identifiers: true}

// fixture holds the subscription table under test, and its log.
type fixture struct {
	*subscriptions
	t      *testing.T
	log    bytes.Buffer
	reason string // the reason in the last link report; "" while the link is up
}

func newFixture(t *testing.T) *fixture {
	d := &fixture{t: t}
	d.subscriptions = newSubscriptions(slog.New(slog.NewTextHandler(&d.log, nil)), func(_ bool, reason string) { d.reason = reason })
	t.Cleanup(func() { d.end(fault.Closed("subscribe")) })
	return d
}

// begin calls subscribe in a goroutine, and returns a channel for its result.
func (d *fixture) begin(u *sub) chan *core.Fault {
	got := make(chan *core.Fault, 1)
	go func() { got <- d.subscribe(d.t.Context(), u) }()
	synctest.Wait()
	return got
}

// reply delivers a SUBACK with the given packet identifier and code.
func (d *fixture) reply(id uint16, code byte) {
	d.t.Helper()
	if err := d.acked(packets.SUBACK, &packet.Suback{ID: id, Codes: []byte{code}}); err != nil {
		d.t.Error(err)
	}
	synctest.Wait()
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

const (
	askJobs  = "subscribe jobs as 81088002, QoS 1, handling 1, no local false, as published false"
	askGroup = "subscribe $share/workers/jobs as 238245131, QoS 2, handling 0, no local false, as published true"
)

func jobs() Filter { return Filter{Name: "jobs", QoS: 1, RetainHandling: 1} }
func group() Filter {
	return Filter{Name: "jobs", Group: "workers", QoS: 2, RetainAsPublished: true}
}
