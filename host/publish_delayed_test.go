// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/pluginapi"
)

// olderJournal stores neither Copy.DedupID nor Copy.Options.
type olderJournal struct{ host.Journal }

func (j olderJournal) Store(ctx context.Context, c host.Copy, delay time.Duration) (string, error) {
	c.DedupID, c.Options = "", nil
	return j.Journal.Store(ctx, c, delay)
}

// breakableJournal fails its writes while broken is set.
type breakableJournal struct {
	host.BatchJournal
	broken atomic.Bool
}

func newBreakableJournal(t *testing.T) *breakableJournal {
	t.Helper()
	j, err := journal.Open(filepath.Join(t.TempDir(), "retries.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = j.Close() })
	return &breakableJournal{BatchJournal: j}
}

func (j *breakableJournal) Write(ctx context.Context, b host.JournalBatch) ([]string, error) {
	if j.broken.Load() {
		return nil, errBroken
	}
	return j.BatchJournal.Write(ctx, b)
}

// serveDelaying starts a host with a publisher to "later". Its handler passes each order
// on to that with the given options.
func serveDelaying(t *testing.T, q *queues, send []host.SendOption, opts ...host.Option) (*service, *host.Publisher[[]byte]) {
	t.Helper()
	s := newService(opts...)
	in := attach(s.Host, "in", q)
	p := host.To[[]byte](s.Host, in.To("later"))
	host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		return p.PublishWith(m, m.Value, send...)
	}, host.Publishes(p))
	s.serve(t)
	return s, p
}

func TestDelayedPublishesArriveOnTimeWithTheirOptions(t *testing.T) {
	type options struct {
		Priority int `json:"priority"`
	}
	for _, c := range []struct{ batch, crash bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk, sqlite := newJournal(), newBreakableJournal(t)
				withJournal := func() host.Option {
					if c.batch {
						return host.WithJournal(sqlite)
					}
					return host.WithJournal(olderJournal{disk.open()})
				}
				q, began, sent := newQueues(), time.Now(), make(chan string, 8)
				q.messages, q.publishing.Dedups = pluginapi.SchemaOf[options](), true
				q.published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
					sent <- fmt.Sprintf("%v %s %s %v %q", time.Since(began).Truncate(time.Second), m.DedupID, m.Options.JSON(), m.DeliverAfter, m.Carry)
					return nil
				}
				send := []host.SendOption{host.WithDelay(time.Minute), host.WithDedupID("id"), host.WithOptions(options{7})}
				s, p := serveDelaying(t, q, send, withJournal())
				if _, err := p.Publish(t.Context(), []byte("sync"), send...); err != nil {
					t.Fatal(err)
				}
				buffer := []byte("async")
				pending, err := p.PublishAsync(t.Context(), buffer, send...)
				if err == nil {
					_, err = pending.Receipt(t.Context())
				}
				if err != nil {
					t.Fatal(err)
				}
				clear(buffer)
				q.put("orders", "handler")
				waittest.Until(t, "the order is acked", func() bool { return len(q.left("orders")) == 0 })
				if c.crash {
					s.Abort()
					_ = s.result(t)
					s, _ = serveDelaying(t, q, nil, withJournal())
				}
				for range 3 {
					if got, want := waittest.Receive(t, sent), `1m0s id {"priority":7} 0s ""`; got != want {
						t.Errorf("got %s, want %s", got, want)
					}
				}
				synctest.Wait()
				if d := cmp.Diff([]string{"async", "handler", "sync"}, q.left("later")); d != "" {
					t.Errorf("published (-want +got):\n%s", d)
				}
				if h := s.Health(); h.Waiting != 0 || h.Endpoints[0].Published != (host.Published{Confirmed: 3}) {
					t.Errorf("got %+v, want nothing waiting and 3 confirmed publishes", h)
				}
			})
		})
	}
}

func TestOnlyDelaysBeyondTheDestinationsLimitNeedAJournal(t *testing.T) {
	q, disk := newQueues(), newJournal()
	q.publishing.MaxDelay = time.Hour
	_, p := serveDelaying(t, q, nil)
	if _, err := p.Publish(t.Context(), nil, host.WithDelay(time.Hour)); faultCode(t, err) != core.FaultUnsupported || !strings.Contains(err.Error(), "WithJournal") {
		t.Errorf("got %v, want a refusal that names the journal", err)
	}
	_, p = serveDelaying(t, q, nil, host.WithJournal(disk.open()))
	for text, delay := range map[string]time.Duration{"native": time.Hour - 1, "stored": time.Hour} {
		if _, err := p.Publish(t.Context(), []byte(text), host.WithDelay(delay)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := fmt.Sprint(q.left("later"), disk.rows()), "[native] [stored to later@in]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDelayedPublishesToAFailingJournalAreBoundedAndCancellable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 4
		q, j, delay := newQueues(), newBreakableJournal(t), host.WithDelay(time.Second)
		_, p := serveDelaying(t, q, []host.SendOption{delay}, host.WithJournal(j), host.WithPublishWindow(window, 1<<20))
		j.broken.Store(true)
		for i := range window + 2 {
			_, err := p.Publish(t.Context(), fmt.Append(nil, i), delay, host.WithTimeout(time.Second))
			if !errors.Is(err, context.DeadlineExceeded) || failure(t, err).MaybeSent != (i < window) {
				t.Errorf("publish %d: got %v", i, err)
			}
		}
		if _, err := p.Publish(t.Context(), []byte("undelayed")); err != nil {
			t.Fatal(err)
		}
		q.put("orders", "handler")
		time.Sleep(5 * time.Second)
		if got := q.verdicts("orders"); len(got) > 0 {
			t.Errorf("got %v before the publish was stored", got)
		}
		j.broken.Store(false)
		time.Sleep(5 * time.Second)
		if got, want := fmt.Sprint(q.left("later"), q.verdicts("orders")), "[0 1 2 3 handler undelayed] [ack handler]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestShutdownFailsUnstoredDelayedPublishes(t *testing.T) {
	for _, abort := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			j := newBreakableJournal(t)
			s, p := serveDelaying(t, newQueues(), nil, host.WithJournal(j))
			j.broken.Store(true)
			pending := async(t, p, "one", host.WithDelay(time.Hour))
			synctest.Wait()
			s.stop()
			if abort {
				s.Abort()
			}
			_ = s.result(t)
			if _, err := pending.Receipt(t.Context()); failure(t, err).MaybeSent != abort || !strings.Contains(err.Error(), "journal") {
				t.Errorf("abort %v: got %v", abort, err)
			}
		})
	}
}

func TestWaitingLimitsBoundDelayedPublishesInAPlainJournal(t *testing.T) {
	_, p := serveDelaying(t, newQueues(), nil, host.WithJournal(newJournal().open()), host.WithWaitingLimits(1, 1<<20))
	if _, err := p.Publish(t.Context(), nil, host.WithDelay(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Publish(t.Context(), nil, host.WithDelay(time.Hour)); faultCode(t, err) != core.FaultExhausted {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestDelayedPublishMayHaveBeenStoredIfItsReplyIsLostAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := memjournal.New().Open("a", func(_ context.Context, call memjournal.Call, transact func()) error {
			transact()
			if call == memjournal.CallWrite {
				return errors.New("the reply is lost")
			}
			return nil
		})
		s, p := serveDelaying(t, newQueues(), nil, host.WithJournal(j))
		pending := async(t, p, "one", host.WithDelay(time.Hour))
		synctest.Wait()
		s.stop()
		_ = s.result(t)
		if _, err := pending.Receipt(t.Context()); !failure(t, err).MaybeSent {
			t.Errorf("got %v, want an error with MaybeSent", err)
		}
	})
}
