// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
)

// Shutdown waits up to the drain limit for three handlers. They take 1s, 4s and forever,
// and all ignore their context.
func TestShutdownWithHandlersInFlight(t *testing.T) {
	for grace, want := range map[time.Duration]struct{ acked, left []string }{
		2 * time.Second: {[]string{"ack one"}, []string{"endless", "four"}},
		5 * time.Second: {[]string{"ack four", "ack one"}, []string{"endless"}},
	} {
		t.Run(grace.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				names := map[string]time.Duration{"one": time.Second, "four": 4 * time.Second, "endless": 0}
				s := rig.NewService(t, host.WithDrainLimit(grace))
				in := rig.Attach(s.Host, "in", q)
				release := make(chan struct{})
				for name, takes := range names {
					q.Put(name, name)
					host.Handle(in.Subscription(name), func(context.Context, *host.Message[[]byte]) error {
						if takes == 0 {
							<-release
							return nil
						}
						time.Sleep(takes)
						return nil
					})
				}
				s.Launch(t)
				synctest.Wait()
				began := time.Now()
				s.Stop()
				err := s.Result(t)
				if took := time.Since(began); took != grace+rig.CloseGrace {
					t.Errorf("shutdown took %v", took)
				}
				close(release)
				var e *host.AbandonedError
				if !errors.As(err, &e) {
					t.Fatalf("got %v, want an *AbandonedError", err)
				}
				var left []string
				for _, a := range e.Subscriptions {
					left = append(left, a.Subscription)
					if a.Endpoint != "in" || a.Handlers != 1 || len(a.Messages) != 1 || !strings.Contains(a.Messages[0], a.Subscription) {
						t.Errorf("listed %+v", a)
					}
				}
				if diff := cmp.Diff(want.left, left); diff != "" {
					t.Errorf("abandoned (-want +got):\n%s", diff)
				}
				var acked []string
				for name := range names {
					acked = append(acked, q.Verdicts(name)...)
				}
				slices.Sort(acked)
				if diff := cmp.Diff(want.acked, acked); diff != "" {
					t.Errorf("settled (-want +got):\n%s", diff)
				}
				for _, name := range want.left {
					if got := q.Left(name); len(got) != 1 {
						t.Errorf("%s has %v left, want its message", name, got)
					}
				}
				time.Sleep(10 * time.Second) // lets the abandoned handlers return
			})
		})
	}
}

// If shutdown cancels a handler, its result is ignored and the message stays with the broker.
func TestCancellationAtShutdownIsNotAFailure(t *testing.T) {
	for name, returns := range map[string]func(ctx context.Context) error{
		"its context's error": func(ctx context.Context) error { return ctx.Err() },
		"a retry of it":       func(ctx context.Context) error { return host.Retry(ctx.Err()) },
		"a drop":              func(ctx context.Context) error { return host.Drop(ctx.Err()) },
		"a panic":             func(ctx context.Context) error { panic(ctx.Err()) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const grace = 5 * time.Second
				q := rig.NewQueues()
				s := rig.NewService(t, host.WithDrainLimit(grace))
				in := rig.Attach(s.Host, "in", q)
				var stopped, cancelled atomic.Int64
				for i := range 20 {
					name := fmt.Sprintf("s%02d", i)
					q.Put(name, name)
					host.Handle(in.Subscription(name), func(ctx context.Context, m *host.Message[[]byte]) error {
						if m.Attempt() != 1 {
							t.Errorf("attempt %d", m.Attempt())
						}
						<-ctx.Done()
						cancelled.Store(time.Now().UnixNano())
						return returns(ctx)
					}, host.MaxAttempts(1), host.DeadLetterTo(in.To("dead")))
				}
				s.Launch(t)
				synctest.Wait()
				stopped.Store(time.Now().UnixNano())
				s.Stop()
				var e *host.AbandonedError
				if err := s.Result(t); !errors.As(err, &e) || len(e.Subscriptions) != 20 {
					t.Errorf("got %v, want the 20 handlers that were cancelled", err)
				} else if a := e.Subscriptions[7]; a.Cancelled != 1 || a.Handlers != 0 || len(a.Messages) != 1 {
					t.Errorf("listed %+v", a)
				}
				// Handlers are cancelled just before the drain limit. The margin is a tenth of the limit, at most a second.
				if after := time.Duration(cancelled.Load() - stopped.Load()); after != grace-grace/10 {
					t.Errorf("handlers were cancelled %v after shutdown began", after)
				}
				if got := q.Took("dead"); len(got) != 0 {
					t.Errorf("dead letters: %v", got)
				}
				for i := range 20 {
					if got := q.Left(fmt.Sprintf("s%02d", i)); len(got) != 1 {
						t.Errorf("s%02d has %v left, want its message", i, got)
					}
				}
			})
		})
	}
}

func TestHandlersAreNotCancelledWithoutAJournalOrALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "one")
		s := newServiceWithoutJournal()
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(ctx context.Context, _ *host.Message[[]byte]) error {
			select {
			case <-ctx.Done():
				t.Error("cancelled")
			case <-time.After(24 * time.Hour):
			}
			return nil
		})
		s.Launch(t)
		synctest.Wait()
		s.Stop()
		synctest.Wait()
		if s.Ready() {
			t.Error("ready during shutdown")
		}
		time.Sleep(25 * time.Hour)
		if err := <-s.Done; err != nil {
			t.Error(err)
		}
		if diff := cmp.Diff([]string{"ack one"}, q.Verdicts("orders")); diff != "" {
			t.Errorf("verdicts (-want +got):\n%s", diff)
		}
	})
}

// Copies wait in the journal. Without one, only a lossy subscription keeps them in memory.
func TestShutdownWithWaitingCopies(t *testing.T) {
	const delay = 10 * time.Minute
	for name, c := range map[string]struct {
		opts     []host.Option
		retains  core.Retention
		took     time.Duration // the expected duration of shutdown
		copied   bool
		journal  bool
		abandons int
	}{
		"waits without a limit":                      {retains: core.RetainTransport, took: delay, copied: true},
		"cut off at the limit":                       {opts: []host.Option{host.WithDrainLimit(5 * time.Second)}, retains: core.RetainNothing, took: 5 * time.Second, abandons: 1},
		"published early before the limit":           {opts: []host.Option{host.WithDrainLimit(2 * time.Second)}, retains: core.RetainTransport, took: time.Second, copied: true},
		"kept by the journal":                        {retains: core.RetainTransport, journal: true},
		"read by this process alone":                 {retains: core.RetainProcess, abandons: 1},
		"read by this process alone, with a journal": {retains: core.RetainProcess, journal: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Publishing.Retains = c.retains
				q.Put("orders", "one")
				j := rig.NewJournal()
				s := rig.NewLossyService(c.opts...)
				if c.journal {
					s = rig.NewService(t, host.WithJournal(j.Open()), host.WithDefaults(host.RetryTo(rig.Dest("in", "orders"))))
				}
				host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
					if m.Attempt() > 1 {
						return nil
					}
					return host.RetryAfter(delay, nil)
				})
				s.Launch(t)
				synctest.Wait()
				if diff := cmp.Diff([]string{"ack one"}, q.Verdicts("orders")); diff != "" {
					t.Errorf("verdicts (-want +got):\n%s", diff)
				}
				began := time.Now()
				s.Stop()
				synctest.Wait()
				time.Sleep(2 * delay)
				err := <-s.Done
				var e *host.AbandonedError
				switch {
				case c.abandons == 0 && err != nil:
					t.Error(err)
				case c.abandons > 0 && !errors.As(err, &e):
					t.Errorf("got %v, want an *AbandonedError", err)
				case c.abandons > 0:
					want := []host.Abandoned{{Endpoint: "in", Subscription: "orders", Copies: c.abandons}}
					if diff := cmp.Diff(want, e.Subscriptions); diff != "" {
						t.Errorf("abandoned (-want +got):\n%s", diff)
					}
					if lines := s.Log.Lines("level=WARN", "code=L-ABND", "subscription=orders"); len(lines) != 1 {
						t.Errorf("got %v, want one line", lines)
					}
				}
				if took := s.StopTook(began); took != c.took {
					t.Errorf("shutdown took %v, want %v", took, c.took)
				}
				if lines, early := s.Log.Lines("level=WARN", "code=L-EARLY", "count=1"), c.copied && c.took < delay; (len(lines) == 1) != early {
					t.Errorf("got %v, want a warning only for an early copy", lines)
				}
				if copies := len(q.Took("orders")) - 1; copies > 0 != c.copied {
					t.Errorf("%d copies were published", copies)
				}
				if rows := j.Rows(); (len(rows) == 1) != c.journal {
					t.Errorf("the journal holds %v", rows)
				}
			})
		})
	}
}

func TestAbortEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "one", "two")
		s := rig.NewService(t)
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders", host.Window(3, 0)), func(ctx context.Context, _ *host.Message[[]byte]) error {
			<-ctx.Done()
			return ctx.Err()
		})
		s.Launch(t)
		synctest.Wait()
		began := time.Now()
		s.Stop() // shutdown waits for the handler
		synctest.Wait()
		s.Abort()
		s.Abort() // a second call is harmless
		s.Result(t)
		if took := time.Since(began); took != 0 {
			t.Errorf("the abort took %v", took)
		}
		if left := q.Left("orders"); len(left) != 2 {
			t.Errorf("the queue has %v left, want both", left)
		}
		if q.Open() != 0 {
			t.Error("a connection was left open")
		}
	})
}

func TestPublishersWorkUntilHandlersAreDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "one")
		s := rig.NewService(t, host.WithDrainLimit(time.Minute))
		in := rig.Attach(s.Host, "in", q)
		p := host.To[[]byte](s.Host, in.To("done"))
		host.Handle(in.Subscription("orders"), func(ctx context.Context, m *host.Message[[]byte]) error {
			time.Sleep(5 * time.Second)
			_, err := p.Publish(ctx, m.Value)
			return err
		})
		s.Launch(t)
		synctest.Wait()
		s.ShutDown(t)
		if got := q.Took("done"); len(got) != 1 {
			t.Errorf("published %v", got)
		}
	})
}

// Shutdown reports the prefetched messages that it did not handle, unless the source will redeliver them or
// the journal stores them.
func TestShutdownReportsUnhandledMessagesThatAreLost(t *testing.T) {
	for name, c := range map[string]struct {
		unsettled core.Unsettled
		unhandled int
		stored    int // 0 runs without a journal
	}{
		"that are lost":           {core.UnsettledLost, 7, 0},
		"that are redelivered":    {core.UnsettledOnDisconnect, 0, 0},
		"that the journal stores": {core.UnsettledLost, 0, 8},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := rig.NewQueues()
				q.Source = core.Capabilities{Ack: core.AckSingle, Address: "own", Unsettled: c.unsettled}
				for i := range 10 {
					q.Put("orders", fmt.Sprint(i))
				}
				limit, store := host.WithDrainLimit(500*time.Millisecond), rig.NewLetterStore(t, 0)
				s := rig.NewServiceWithoutJournal(limit)
				if c.stored > 0 {
					s = rig.NewService(t, limit, host.WithJournal(store.J))
				}
				in := rig.Attach(s.Host, "in", q)
				host.Handle(in.Subscription("orders", host.Window(1024, 0)), func(ctx context.Context, _ *host.Message[[]byte]) error {
					select {
					case <-time.After(200 * time.Millisecond):
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				}, host.MaxAttempts(2), host.DeadLetterTo(in.To("dead")))
				s.Launch(t)
				synctest.Wait()
				s.Stop()
				err := s.Result(t)
				entries, listErr := store.List(t.Context(), journal.Filter{}, "", 100)
				store.Expect(fmt.Sprint(c.stored, " <nil>"), len(entries), listErr)
				var e *host.AbandonedError
				if c.unhandled == 0 {
					if err != nil {
						t.Errorf("got %v, want no error because unhandled messages are redelivered or stored", err)
					}
					return
				}
				if !errors.As(err, &e) || len(e.Subscriptions) != 1 {
					t.Fatalf("got %v, want an *AbandonedError", err)
				}
				if a := e.Subscriptions[0]; a.Cancelled != 1 || a.Unhandled != c.unhandled || len(a.Messages) != 1+c.unhandled {
					t.Errorf("listed %+v", a)
				}
				if got := q.Verdicts("orders"); len(got) < 2 {
					t.Errorf("verdicts: %v", got)
				}
			})
		})
	}
}
