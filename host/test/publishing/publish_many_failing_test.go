// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/pluginapi"
)

// fullStreams is a service whose endpoint "out" refuses the messages for some names.
type fullStreams struct {
	*rig.Service
	t      *testing.T
	db     *memjournal.Database
	outbox rig.Outbox
	out    *host.Endpoint

	mu       sync.Mutex
	full     []string // the streams that refuse all messages; a name's first segment is its stream
	room     int      // the largest payload that any stream accepts; 0 means no limit
	refusals int
	accepted map[string]int // the number of accepted messages for each stream
}

func newFullStreams(t *testing.T, full ...string) *fullStreams {
	f := &fullStreams{t: t, db: memjournal.New(), full: full, accepted: make(map[string]int)}
	f.Service, f.outbox = rig.NewService(t, host.WithJournal(f.db.Open("a", nil))), rig.Outbox{T: t, DB: f.db}
	q := rig.NewQueues()
	q.Published = f.answer
	f.out = rig.Attach(f.Host, "out", q)
	return f
}

func (f *fullStreams) answer(m pluginapi.Outgoing) *pluginapi.Receipt {
	f.mu.Lock()
	defer f.mu.Unlock()
	stream, _, _ := strings.Cut(m.Message.Name, ".")
	if slices.Contains(f.full, stream) || f.room > 0 && len(m.Message.Payload) > f.room {
		f.refusals++
		return new(pluginapi.Refused(&core.Fault{Code: core.FaultExhausted, Transient: true, Message: "the stream is full"}))
	}
	f.accepted[stream]++
	return new(pluginapi.Confirmed())
}

func (f *fullStreams) setFull(full ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.full = full
}

// refusalsDuring sleeps for d, and returns how many publishes were refused in that time.
func (f *fullStreams) refusalsDuring(d time.Duration) int {
	f.mu.Lock()
	f.refusals = 0
	f.mu.Unlock()
	time.Sleep(d)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.refusals
}

func (f *fullStreams) wantAccepted(within time.Duration, stream string, want int) {
	f.t.Helper()
	time.Sleep(within)
	f.mu.Lock()
	defer f.mu.Unlock()
	if got := f.accepted[stream]; got != want {
		f.t.Errorf("%s has %d messages after %v, want %d", stream, got, within, want)
	}
}

func subjects(stream string, n int) (all []core.Destination) {
	for i := range n {
		all = append(all, rig.Dest("out", fmt.Sprintf("%s.%x", stream, 0x1000+i)))
	}
	return all
}

func (f *fullStreams) commitToEach(all []core.Destination) {
	for _, to := range all {
		f.outbox.Commit(to, "x")
	}
}

// waysToWait lists the sources of pending publishes. Each start function runs the service with one
// message pending for every destination.
var waysToWait = map[string]struct {
	destinations int
	start        func(f *fullStreams, all []core.Destination)
}{
	"outbox": {5000, func(f *fullStreams, all []core.Destination) {
		f.commitToEach(all)
		f.Serve(f.t)
	}},
	"handlers": {200, func(f *fullStreams, all []core.Destination) {
		in := rig.NewQueues()
		var publishers []*host.Publisher[[]byte]
		var declared []host.Target
		for _, to := range all {
			p := host.To[[]byte](f.Host, to)
			publishers, declared = append(publishers, p), append(declared, p)
		}
		host.Handle(rig.Attach(f.Host, "in", in).Subscription("jobs"), func(_ context.Context, m *rig.RawMessage) error {
			for _, p := range publishers {
				if err := p.PublishWith(m, m.Value); err != nil {
					return err
				}
			}
			return nil
		}, host.Publishes(declared...))
		f.Serve(f.t)
		in.Put("jobs", "x")
	}},
	"copies": {500, func(f *fullStreams, all []core.Destination) {
		for _, to := range all {
			if err := host.PublishTx(f.t.Context(), f.db, to, []byte("x"), host.WithDelay(3*time.Second)); err != nil {
				f.t.Fatal(err)
			}
		}
		f.Serve(f.t)
	}},
}

func TestManyFailingDestinationsAreTriedAtABoundedRateAndRecoverPromptly(t *testing.T) {
	for name, way := range waysToWait {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFullStreams(t, "orders")
				way.start(f, subjects("orders", way.destinations))
				time.Sleep(10 * time.Second)
				if got := f.refusalsDuring(20 * time.Second); got < 400 || got > 600 {
					t.Errorf("got %d tries in 20s, want about 25 a second", got)
				}
				f.outbox.Commit(rig.Dest("out", "audit"), "x")
				f.wantAccepted(2*time.Second, "audit", 1)

				f.setFull()
				f.wantAccepted(10*time.Second, "orders", way.destinations)
			})
		})
	}
}

func TestManyFailingDestinationsAreASteadyStallWithFewLogLines(t *testing.T) {
	for name, way := range waysToWait {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFullStreams(t, "orders")
				way.start(f, subjects("orders", rig.Sized(way.destinations, 100)))
				if got := f.StallsAfter(80 * time.Second); !strings.Contains(got, "destination out//orders.") {
					t.Errorf("got the stalls %.300q, want one of a destination", got)
				}
				f.StallsAfter(70 * time.Second) // the outbox waits longer than this between tries of one destination
				if ended := f.Log.Lines("stall has ended"); len(ended) > 0 {
					t.Errorf("%d stalls have ended, such as %s", len(ended), ended[0])
				}
				if got := f.Log.Lines("level=WARN"); len(got) > 200 {
					t.Errorf("got %d warnings, such as %s", len(got), got[len(got)/2])
				}
			})
		})
	}
}

func TestDestinationIsReportedAndRetriedBesideManyOtherFailingOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullStreams(t, "orders", "payments")
		f.commitToEach(subjects("orders", 1000))
		f.Serve(t)
		time.Sleep(10 * time.Second)
		f.outbox.Commit(rig.Dest("out", "payments"), "x")
		const want = "destination out//payments: messages wait in the outbox (937 more failing destinations are not listed)"
		if got := f.StallsAfter(70 * time.Second); !strings.Contains(got, want) {
			t.Errorf("got the stalls %q, want %q", got, want)
		}
		f.setFull("orders")
		f.wantAccepted(6*time.Second, "payments", 1)
	})
}

func TestOutboxKeepsRoomForHealthyDestinationsBesideManySilentOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, broker := memjournal.New(), memtest.Broker(t)
		s, o := rig.NewService(t, host.WithJournal(db.Open("a", nil))), rig.Outbox{T: t, DB: db}
		rig.AttachMemory(s.Host, "out", broker, settings.Settings{})
		for _, to := range subjects("orders", 100) {
			defer broker.HoldReceipts(to.Name)()
			o.Commit(to, "x")
		}
		s.Serve(t)
		if got := s.StallsAfter(150 * time.Second); !strings.Contains(got, "stored as outbox-") { // each publish has timed out once by now
			t.Errorf("got the stalls %.300q, want one with the ID of a message", got)
		}
		o.Commit(rig.Dest("out", "audit"), "x")
		time.Sleep(time.Second)
		if got := broker.Published("audit"); len(got) != 1 {
			t.Errorf("audit has %d messages, want 1", len(got))
		}
	})
}

func TestHandlersThatPublishToManyFailingDestinationsAreAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, in := newFullStreams(t, "orders"), rig.NewQueues()
		var publishers []*host.Publisher[[]byte]
		for _, to := range subjects("orders", 100) {
			publishers = append(publishers, host.To[[]byte](f.Host, to))
		}
		var calls atomic.Int64
		host.Handle(rig.Attach(f.Host, "in", in).Subscription("jobs"), func(ctx context.Context, m *rig.RawMessage) error {
			_, err := publishers[calls.Add(1)%100].Publish(ctx, m.Value)
			return err
		})
		f.Serve(t)
		in.Put("jobs", numerals(0, 100)...)
		if got := f.StallsAfter(75 * time.Second); !strings.Contains(got, "destination out//orders.") {
			t.Errorf("got the stalls %.300q, want one of a destination", got)
		}
	})
}

func TestOutboxBehindALargeMessageIsAStallWhileItsDestinationAcceptsOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullStreams(t)
		f.room = 5
		direct := host.To[[]byte](f.Host, rig.Dest("out", "orders"))
		f.outbox.Commit(rig.Dest("out", "orders"), "small", "too large", "small")
		f.Serve(t)
		for range 75 {
			time.Sleep(time.Second)
			f.outbox.Commit(rig.Dest("out", "audit"), "x")
			if _, err := direct.Publish(t.Context(), []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		got := f.StallsAfter(0)
		if !strings.HasPrefix(got, "destination out//orders: messages wait in the outbox: the stream is full") || !strings.HasSuffix(got, "stored as outbox-2)") {
			t.Errorf("got the stalls %q, want one that names the second message", got)
		}
		if got := f.Health().Endpoints[0].Failing; len(got) != 1 || got[0].OutboxID != "outbox-2" {
			t.Errorf("got the failing destinations %+v, want one with the ID of the second message", got)
		}
		if got := f.Log.Lines("L-DESTINATION"); len(got) != 1 || !strings.Contains(got[0], "outbox_id=outbox-2") {
			t.Errorf("logged %q, want one warning with the ID of the second message", got)
		}
	})
}
