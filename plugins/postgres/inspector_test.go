// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// list reads all pages of a query. It returns the first five characters of each payload, and the page count.
func (f *fixture) list(conn pluginapi.Conn, q pluginapi.QueueQuery) (payloads []string, pages int) {
	f.Helper()
	q.Limit, q.MaxBytes = 100, 1<<20
	for more := true; more; more = q.Before != "" {
		page, err := conn.(pluginapi.QueueLister).ListQueued(f.Context(), q)
		check(f, err)
		for _, m := range page.Messages {
			payloads = append(payloads, fmt.Sprintf("%.5s", m.Message.Payload))
		}
		q.Before = page.Next
		pages++
	}
	return payloads, pages
}

func TestFiltersFindTheirMessagesBehindABacklog(t *testing.T) {
	f := newFixture(t)
	q := newQueue(f.db, "t")
	q.publish(1, []string{"a", "b"}, 0)
	all, _ := q.claim(true, 2, time.Hour)
	q.settle(verdict{all[0], "r", time.Hour})
	q.publish(3, []string{"a"}, 0)
	q.publish(4, []string{"c"}, time.Hour)
	q.exec("SELECT publish('t', '9') FROM generate_series(1, 4100)")
	conn, group := f.connect(), pluginapi.Queue{Name: "t", Group: "g"}
	for state, want := range map[pluginapi.QueuedState]string{
		pluginapi.QueuedRetrying: "1", pluginapi.QueuedLeased: "2", pluginapi.QueuedHeld: "3", pluginapi.QueuedDelayed: "4",
	} {
		got, _ := f.list(conn, pluginapi.QueueQuery{Queue: group, State: state})
		servicetest.Expect(t, fmt.Sprint("messages in state ", state), got, want)
	}
	got, _ := f.list(conn, pluginapi.QueueQuery{Queue: group, Key: "a"})
	servicetest.Expect(t, "messages of the key", got, "3", "1")
	if got, _ := f.list(conn, pluginapi.QueueQuery{Queue: group, State: pluginapi.QueuedReady}); len(got) != 4100 {
		t.Errorf("got %d ready messages, want 4100", len(got))
	}

	sub := f.subscribe(conn, options{Group: "g"}).Subscription.(pluginapi.StatsReporter)
	waittest.Until(t, "the backlog is known", func() bool { return sub.Stats().HasBacklog })
	if s := sub.Stats(); s.Backlog != 4103 || s.BacklogRetries != 1 || s.Delayed != 1 {
		t.Errorf("got %+v, want one retry, and one delayed message outside the backlog", s)
	}
}

func TestLargeMessagesEndAPage(t *testing.T) {
	f := newFixture(t)
	f.produce("old", strings.Repeat("a", 2<<20), strings.Repeat("b", 2<<20))
	got, pages := f.list(f.connect(), pluginapi.QueueQuery{Queue: pluginapi.Queue{Name: "t"}})
	servicetest.Expect(t, "payloads", got, "bbbbb", "aaaaa", "old")
	if pages != 3 {
		t.Errorf("got %d pages, want 3", pages)
	}
}

func TestAChangeStaysInItsGroup(t *testing.T) {
	f := newFixture(t)
	f.db.exec("SELECT create_group('t', 'first'), create_group('t', 'second')")
	f.produce("x")
	changer := f.connect().(pluginapi.QueueChanger)
	for _, group := range []string{"", "missing", "second"} {
		_, err := changer.DeleteQueued(t.Context(), pluginapi.Queue{Name: "t", Group: group}, []string{"1", "2", "x'"})
		check(t, err)
	}
	f.db.expectRows("SELECT group_name, messages FROM status ORDER BY 1", "(first,1) (second,0)")
}

func TestListingCreatesNoSchemaButSeesALaterOne(t *testing.T) {
	f := emptyFixture(t)
	conn, q := f.connect(), pluginapi.QueueQuery{Queue: pluginapi.Queue{Name: "t"}}
	got, _ := f.list(conn, q)
	servicetest.Expect(t, "messages", got)
	f.db.expectRows("SELECT nspname FROM pg_namespace WHERE nspname = 'longshore_queue'", "")
	f.publish(f.connect(), message("x"))
	got, _ = f.list(conn, q)
	servicetest.Expect(t, "messages", got, "x")
}

func TestQueueIdentityDependsOnTheDatabaseAndNotOnTheLogin(t *testing.T) {
	f := newFixture(t)
	identity := func(f *fixture) string { return f.connect().(pluginapi.QueueLister).QueueStore() }
	first := identity(f)
	role := "viewer_" + value[string](f.db, "SELECT current_database()::text")
	f.db.exec("CREATE ROLE " + role + " LOGIN PASSWORD 'hush' IN ROLE pg_read_all_data")
	f.editURL(func(u *url.URL) { u.User = url.UserPassword(role, "hush") })
	if same, other := identity(f), identity(fixtureAt(t, server.Database(t))); same != first || other == first {
		t.Errorf("got %q, then %q for another role and %q for another database", first, same, other)
	}
}

func TestADestinationWithoutReadersGetsAWarning(t *testing.T) {
	f := newFixture(t)
	f.db.exec("SELECT create_group('read', 'g')")
	finder := f.connect().(pluginapi.DestinationFinder)
	check(t, finder.FindDestination(t.Context(), pluginapi.Target{Name: "read"}))
	check(t, finder.FindDestination(t.Context(), pluginapi.Target{Name: "new", Subscribed: true}))
	err := finder.FindDestination(t.Context(), pluginapi.Target{Name: "raed"})
	if found, ok := errors.AsType[*pluginapi.Finding](err); !ok || !strings.Contains(found.Message, "no readers") {
		t.Errorf("got %v, want a warning", err)
	}
}
