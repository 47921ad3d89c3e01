// SPDX-License-Identifier: Apache-2.0

// The tests of hosttest.StartService are here because go mod tidy would otherwise add this
// package's dependencies to every module that uses hosttest.

package service

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/base/guard"
)

// forwarder returns a service that forwards handled orders to "shipped".
func forwarder(transport string, handler host.Handler[int], rules ...host.Rule) Service {
	return Service{
		Register: func(h *host.Host) {
			shop := h.Endpoint("shop", host.Plugin{Name: transport}, nil)
			host.Handle(shop.Subscription("orders"), handler, append(rules, host.Forward(shop.To("shipped")))...)
		},
		Setup: func(context.Context, *App) error { panic("hosttest called Setup") },
	}
}

// failures is a testing.TB that records failures instead of failing the test.
type failures struct {
	testing.TB
	text string
}

func (f *failures) Errorf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) }

func (f *failures) Fatalf(format string, args ...any) {
	f.Errorf(format, args...)
	runtime.Goexit()
}

func TestHosttestRetriesAsTheTransportWould(t *testing.T) {
	// The broker sees one ack for a local retry, one verdict per attempt for a native retry, and no acks on a stream.
	for transport, want := range map[string]struct {
		verdicts int
		last     string
	}{"kafka": {1, "1 ack"}, "nats": {10, "1 ack, attempt 10"}, "pipe": {1, "1 release"}} {
		t.Run(transport, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := hosttest.NewBroker()
				s := hosttest.StartService(t, forwarder(transport, func(context.Context, *host.Message[int]) error { return errors.New("no stock") }), b)
				b.Deliver("orders", hosttest.JSON(1))
				s.Wait()
				if dead := s.DeadLetters(); len(dead) != 1 || dead[0].Attempts != 10 || dead[0].Error != "no stock" {
					t.Errorf("got %+v, want one dead letter after ten attempts", dead)
				}
				if got := b.Verdicts("orders"); len(got) != want.verdicts || got[len(got)-1].String() != want.last {
					t.Errorf("got the verdicts %v, want %+v", got, want)
				}
			})
		})
	}
}

func TestHosttestPublishesCommittedMessagesAndSkipsDuplicates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		s := hosttest.StartService(t, forwarder("kafka", nil, host.Inbox()), b)
		to := core.Destination{Endpoint: "shop", Name: "orders"}
		var ended host.Tx
		for order, want := range []error{errors.New("declined"), nil} {
			got := s.Transact(func(tx host.Tx) error {
				ended = tx
				return errors.Join(host.PublishTx(t.Context(), tx, to, order, host.WithDelay(time.Minute)), want)
			})
			if !errors.Is(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		if host.PublishTx(t.Context(), ended, to, 2) == nil {
			t.Error("an ended transaction took a message")
		}
		twice := hosttest.Encode(3)
		b.Deliver("orders", twice, twice)
		s.Wait()
		if got, want := fmt.Sprint(b.Published("shipped")), `["3" "1"]`; got != want {
			t.Errorf("shipped %s, want %s", got, want)
		}
	})
}

func TestHosttestDoesNotWaitForMessagesBehindADeadLetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		s := hosttest.StartService(t, forwarder("kafka", giveUp, host.Workers(2), host.ByKey(), host.KeepOrder(host.HoldOnDeadLetter())), b)
		order := hosttest.JSON(1).With("partition-key", "a")
		b.Deliver("orders", order, order)
		s.Wait()
		if dead := s.DeadLetters(); len(dead) != 1 {
			t.Errorf("got %d dead letters, want 1", len(dead))
		}
	})
}

func TestHosttestFailsAHandlerThatRunsSQL(t *testing.T) {
	for name, query := range map[string]func(context.Context) pgx.Row{
		"pgx":          func(ctx context.Context) pgx.Row { return pgjournal.InboxTx(ctx).QueryRow(ctx, "SELECT 1") },
		"database/sql": func(ctx context.Context) pgx.Row { return pgjournal.InboxSQLTx(ctx).QueryRowContext(ctx, "SELECT 1") },
	} {
		synctest.Test(t, func(t *testing.T) {
			b, tb := hosttest.NewBroker(), &failures{TB: t}
			s := hosttest.StartService(tb, forwarder("kafka", func(ctx context.Context, m *host.Message[int]) error {
				return query(ctx).Scan(&m.Value)
			}, host.Inbox()), b)
			b.Deliver("orders", hosttest.JSON(1))
			s.Wait()
			if !strings.HasSuffix(tb.text, "with host.WithJournal") {
				t.Errorf("%s: the failure does not name the fix: %q", name, tb.text)
			}
		})
	}
}

func TestHosttestLetsAHandlerHoldAnSQLTransaction(t *testing.T) {
	b := hosttest.NewBroker()
	hosttest.StartService(t, forwarder("kafka", func(ctx context.Context, _ *host.Message[int]) error {
		defer pgjournal.InboxSQLTx(ctx).Rollback()
		return nil
	}, host.Inbox()), b)
	b.Handled(t, "orders", hosttest.JSON(1))
}

func TestHosttestUsesTheGivenJournal(t *testing.T) {
	j, err := journal.Open(filepath.Join(t.TempDir(), "orders.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.Close() })
	b, tb := hosttest.NewBroker(), &failures{TB: t}
	s := hosttest.StartService(tb, forwarder("kafka", giveUp), b, host.WithJournal(j), hosttest.Logger(t))
	b.Handled(t, "orders", hosttest.JSON(1))
	if stats, err := j.DeadLetterStats(t.Context()); len(stats) != 1 {
		t.Errorf("got %v, %v; want a dead letter", stats, err)
	}
	guard.Isolate(func() { s.DeadLetters() })
	if !strings.Contains(tb.text, "needs the in-memory journal") {
		t.Errorf("DeadLetters failed with %q", tb.text)
	}
}
