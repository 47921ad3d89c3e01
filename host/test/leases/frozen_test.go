// SPDX-License-Identifier: Apache-2.0

package leases

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/inproc"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// frozenHost is a fake host that sends protocol frames directly. Freezing a real host would also
// freeze its in-process plugin.
type frozenHost struct {
	beat  func(d time.Duration) // sends heartbeats for d
	grant func(messages uint64)
}

// startFrozenHost returns a paused host. It has one message, and its plugin has buffered two more.
func (w *world) startFrozenHost() frozenHost {
	ctx := w.t.Context()
	check := func(_ any, err error) {
		w.t.Helper()
		if err != nil {
			w.t.Fatal(err)
		}
	}
	session := w.queue.NewSession()
	session.Excess = 2
	g, err := inproc.New(session.Transport(), inproc.Options{})
	check(nil, err)
	w.t.Cleanup(g.Kill)
	supervision, err := g.Link().Supervise(ctx)
	check(nil, err)
	check(g.Link().Configure(ctx, &transportpb.ConfigureRequest{}))
	check(g.Link().Connect(ctx, &transportpb.ConnectRequest{}))
	stream, err := g.Link().Subscribe(ctx)
	check(nil, err)
	go func() { // this goroutine and the next only drain the streams
		var err error
		for err == nil {
			_, err = supervision.Recv()
		}
	}()
	go func() {
		var err error
		for err == nil {
			err = stream.Recv(new(frame.SubscribeResponse))
		}
	}()
	check(nil, stream.Send(&frame.SubscribeRequest{Start: &transportpb.SubscribeStart{Registration: &transportpb.Registration{Id: 1, Name: "in"}}}))
	h := frozenHost{
		beat: func(d time.Duration) {
			for range d / time.Second {
				check(nil, supervision.Send(&transportpb.SuperviseRequest{Part: &transportpb.SuperviseRequest_Beat{}}))
				time.Sleep(time.Second)
			}
		},
		grant: func(messages uint64) {
			check(nil, stream.Send(&frame.SubscribeRequest{Credit: &frame.Credit{Messages: messages, Bytes: messages << 20}}))
		},
	}
	for _, key := range []string{"a", "b", "c", "d"} {
		w.publish(key, 1)
	}
	h.grant(1)
	h.beat(time.Second)
	h.grant(0)
	return h
}

func (w *world) wantLeased(when string, want int) {
	w.t.Helper()
	if got := w.count(isLeased); got != want {
		w.t.Errorf("%s: %d messages are leased, want %d", when, got, want)
	}
}

func TestPluginKeepsLeasesOnlyWhileItsHostSendsHeartbeats(t *testing.T) {
	simulate(t, limited, func(w *world) {
		h := w.startFrozenHost()
		h.beat(3 * lease)
		w.wantLeased("paused", 2)
		time.Sleep(lease + 5*time.Second)
		w.wantLeased("frozen", 0)
		h.grant(1)
		time.Sleep(time.Second)
		w.wantLeased("frozen with room", 0)
		h.beat(time.Second)
		w.wantLeased("thawed", 3)
	})
}

func TestPluginRefundsMessagesThatExceedTheHostsCredit(t *testing.T) {
	simulate(t, refunding, func(w *world) {
		w.startFrozenHost().beat(lease / 4)
		if n := w.count(func(m *message) bool { return isLeased(m) || m.Deliveries > 0 }); n != 1 {
			t.Errorf("%d messages are leased or have used an attempt, want only the one that the host has", n)
		}
	})
}
