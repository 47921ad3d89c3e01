// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

type priorityOptions struct {
	Priority int `json:"priority"`
}

func TestDelayedPublishesArriveOnTimeWithTheirOptions(t *testing.T) {
	for _, crash := range []bool{true, false} {
		t.Run(fmt.Sprint("crash=", crash), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := rig.OpenSQLite(t)
				q, began, sent := rig.NewQueues(), time.Now(), make(chan string, 8)
				q.Messages, q.Publishing.Dedups = pluginapi.SchemaOf[priorityOptions](), true
				q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
					sent <- fmt.Sprintf("%v %s %s %v %q", time.Since(began).Truncate(time.Second), m.DedupID, m.Options.JSON(), m.DeliverAfter, m.Carry)
					return nil
				}
				send := []host.SendOption{host.WithDelay(time.Minute), host.WithDedupID("id"), host.WithOptions(priorityOptions{7})}
				s, p := rig.ServeDelaying(t, q, send, host.WithJournal(j))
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
				q.Put("orders", "handler")
				waittest.Until(t, "the order is acked", func() bool { return len(q.Left("orders")) == 0 })
				if crash {
					s.Abort()
					_ = s.Result(t)
					s, _ = rig.ServeDelaying(t, q, nil, host.WithJournal(j))
				}
				for range 3 {
					if got, want := waittest.Receive(t, sent), `1m0s id {"priority":7} 0s ""`; got != want {
						t.Errorf("got %s, want %s", got, want)
					}
				}
				synctest.Wait()
				if d := cmp.Diff([]string{"async", "handler", "sync"}, q.Left("later")); d != "" {
					t.Errorf("published (-want +got):\n%s", d)
				}
				if h := s.Health(); h.Waiting != 0 || h.Endpoints[0].Published != (host.Published{Confirmed: 3}) {
					t.Errorf("got %+v, want nothing waiting and 3 confirmed publishes", h)
				}
			})
		})
	}
}

func TestDelayBeyondTheDestinationsLimitIsRefusedWithoutAJournal(t *testing.T) {
	for limit, fix := range map[time.Duration]string{0: "cannot delay messages; remove WithDelay", time.Hour: "use a shorter delay"} {
		q, s := rig.NewQueues(), rig.NewServiceWithoutJournal()
		q.Publishing.MaxDelay = limit
		in := rig.Attach(s.Host, "in", q)
		p := host.To[[]byte](s.Host, in.To("later"))
		delay, errs := host.WithDelay(time.Hour), make(chan error, 1)
		host.Handle(in.Subscription("orders"), func(_ context.Context, m *rig.RawMessage) error {
			errs <- p.PublishWith(m, nil, delay)
			return nil
		}, host.Publishes(p), host.DeadLetterTo(in.To("dead")))
		s.Serve(t)
		q.Put("orders", "one")

		_, err := p.Publish(t.Context(), nil, delay)
		_, asyncErr := p.PublishAsync(t.Context(), nil, delay)
		for _, err := range []error{err, asyncErr, waittest.Receive(t, errs)} {
			text := failure(t, err).Error()
			if failure(t, err).MaybeSent || faultCode(t, err) != core.FaultUnsupported || !strings.Contains(text, fix) || !strings.Contains(text, "WithJournal") {
				t.Errorf("got %v, want a refusal that names the journal and says %q", err, fix)
			}
		}
		s.ShutDown(t)
		if got := q.Took("later"); len(got) > 0 {
			t.Errorf("published %v", got)
		}
	}
}

func TestOnlyDelaysBeyondTheDestinationsLimitWaitInTheJournal(t *testing.T) {
	q, disk := rig.NewQueues(), rig.NewJournal()
	q.Publishing.MaxDelay = time.Hour
	_, p := rig.ServeDelaying(t, q, nil, host.WithJournal(disk.Open()))
	for text, delay := range map[string]time.Duration{"native": time.Hour - 1, "stored": time.Hour} {
		if _, err := p.Publish(t.Context(), []byte(text), host.WithDelay(delay)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := fmt.Sprint(q.Left("later"), disk.Rows()), "[native] [stored to later@in]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestDelayedPublishesToAFailingJournalAreBoundedAndCancellable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 4
		q, j, delay := rig.NewQueues(), rig.NewBreakableJournal(t), host.WithDelay(time.Second)
		_, p := rig.ServeDelaying(t, q, []host.SendOption{delay}, host.WithJournal(j), host.WithPublishWindow(window, 1<<20))
		j.Broken.Store(true)
		for i := range window + 2 {
			_, err := p.Publish(t.Context(), fmt.Append(nil, i), delay, host.WithTimeout(time.Second))
			if !errors.Is(err, context.DeadlineExceeded) || failure(t, err).MaybeSent != (i < window) {
				t.Errorf("publish %d: got %v", i, err)
			}
		}
		if _, err := p.Publish(t.Context(), []byte("undelayed")); err != nil {
			t.Fatal(err)
		}
		q.Put("orders", "handler")
		time.Sleep(5 * time.Second)
		if got := q.Verdicts("orders"); len(got) > 0 {
			t.Errorf("got %v before the publish was stored", got)
		}
		j.Broken.Store(false)
		time.Sleep(5 * time.Second)
		if got, want := fmt.Sprint(q.Left("later"), q.Verdicts("orders")), "[0 1 2 3 handler undelayed] [ack handler]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestShutdownFailsUnstoredDelayedPublishes(t *testing.T) {
	for _, abort := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			j := rig.NewBreakableJournal(t)
			s, p := rig.ServeDelaying(t, rig.NewQueues(), nil, host.WithJournal(j))
			j.Broken.Store(true)
			pending := rig.Async(t, p, "one", host.WithDelay(time.Hour))
			synctest.Wait()
			s.Stop()
			if abort {
				s.Abort()
			}
			_ = s.Result(t)
			if _, err := pending.Receipt(t.Context()); failure(t, err).MaybeSent != abort || !strings.Contains(err.Error(), "journal") {
				t.Errorf("abort %v: got %v", abort, err)
			}
		})
	}
}

// Some stored publishes have their deduplication ID and options as JSON in Carry.
func TestStoredPublishWithOptionsInItsCarry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := rig.OpenSQLite(t)
		c := host.Copy{
			To: rig.Dest("in", "later"), Message: core.Message{Name: "later"}, Endpoint: "in", Purpose: pluginapi.PurposeApplication,
			Carry: []byte(`{"dedup_id":"id","options":"eyJwcmlvcml0eSI6N30="}`),
		}
		if _, err := j.Write(t.Context(), host.JournalBatch{Add: []host.JournalEntry{{Copy: c, Due: time.Now()}}}); err != nil {
			t.Fatal(err)
		}
		q, sent := rig.NewQueues(), make(chan string, 1)
		q.Messages, q.Publishing.Dedups = pluginapi.SchemaOf[priorityOptions](), true
		q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
			sent <- fmt.Sprintf("%s %s %q", m.DedupID, m.Options.JSON(), m.Carry)
			return nil
		}
		rig.ServeDelaying(t, q, nil, host.WithJournal(j))
		if got, want := waittest.Receive(t, sent), `id {"priority":7} ""`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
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
		s, p := rig.ServeDelaying(t, rig.NewQueues(), nil, host.WithJournal(j))
		pending := rig.Async(t, p, "one", host.WithDelay(time.Hour))
		synctest.Wait()
		s.Stop()
		_ = s.Result(t)
		if _, err := pending.Receipt(t.Context()); !failure(t, err).MaybeSent {
			t.Errorf("got %v, want an error with MaybeSent", err)
		}
	})
}
