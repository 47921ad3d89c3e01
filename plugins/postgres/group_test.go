// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	pgtest "github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
)

const statusQuery = "SELECT topic, group_name, messages FROM status ORDER BY 1, 2"

// serve starts a host that subscribes to the fixture's topic with the given handler.
func (f *fixture) serve(o options, handle func(*host.Message[[]byte]) error, rules ...host.Rule) *servicetest.Service {
	return f.serveOn(servicetest.New(f.T), o, handle, rules...)
}

// serveOn is like the method serve, for a given host.
func (f *fixture) serveOn(s *servicetest.Service, o options, handle func(*host.Message[[]byte]) error, rules ...host.Rule) *servicetest.Service {
	in := s.Endpoint("in", host.Plugin{InProcess: postgres.New()}, f.settings)
	s.Handle(in.Subscription("t", host.Options(o)), handle, rules...)
	s.Start()
	f.Cleanup(func() {
		s.Abort()
		s.Wait()
	})
	return s
}

func TestFirstGroupGetsEarlierMessagesAndEachGroupGetsLaterOnes(t *testing.T) {
	f := newFixture(t)
	conn := f.connect()
	f.produce("1")
	f.db.expectRows(statusQuery, "(t,,1)")
	first := f.subscribe(conn, options{Group: "first"})
	f.produce("2")
	f.db.expectRows("SELECT create_group('t', 'later'), create_group('t', 'later')", "(t,f)")
	f.publish(conn, message("3"), servicetest.Message("other", "4"))
	first.ack(first.expect("1", "2", "3"))
	f.db.expectRows(statusQuery, "(other,,1) (t,first,0) (t,later,1)")
	f.subscribe(conn, options{Group: "later"}).expect("3")
}

func TestLaterGroupWarnsOfTheBacklogThatItMisses(t *testing.T) {
	f := newFixture(t)
	conn := f.connect()
	f.produce("1")
	first := f.subscribe(conn, options{Group: "first"})
	f.subscribe(conn, options{Temporary: true})
	f.subscribe(conn, options{Group: "late"})
	f.subscribe(f.connect(), options{Group: "late"})
	first.ack(first.expect("1"))
	f.subscribe(conn, options{Group: "after the backlog"})
	if got := f.log.Lines("WARN"); len(got) != 1 || !strings.Contains(got[0], "create_group") || !strings.Contains(got[0], "group=late") {
		t.Errorf("got the warnings %q, want one for the group late", got)
	}
}

func TestReplicasShareAGroup(t *testing.T) {
	f := newFixture(t)
	a, b := f.subscribe(f.connect(), options{Group: "g"}), f.subscribe(f.connect(), options{Group: "g"})
	f.produce("1", "2")
	a.expect("1")
	b.expect("2")
}

func TestKeepOrderHoldsAcrossHosts(t *testing.T) {
	const keys, perKey = 5, 100
	f := newFixture(t)
	var (
		mu      sync.Mutex
		handled [keys][]int
		failed  [keys]bool
	)
	handle := func(m *host.Message[[]byte]) error {
		var key, n int
		_, err := fmt.Sscan(string(m.Value), &key, &n)
		mu.Lock()
		defer mu.Unlock()
		if n == perKey/2 && !failed[key] {
			failed[key] = true
			return errors.New("retry")
		}
		handled[key] = append(handled[key], n)
		return err
	}
	var hosts []*servicetest.Service
	for range 2 {
		shared, err := pgjournal.Open(t.Context(), pgtest.Pool(t, f.url()), "shop")
		check(t, err)
		t.Cleanup(func() { check(t, shared.Close(context.Background())) })
		hosts = append(hosts, f.serveOn(servicetest.New(t, host.WithJournal(shared)), options{Group: "g", Lease: longLease}, handle,
			host.Workers(4), host.ByKey(), host.KeepOrder(), servicetest.QuickBackoff()))
	}
	published := 0
	waittest.Until(t, "both hosts have had enough messages", func() bool {
		f.db.exec("SELECT publish('t', key || ' ' || n, key::text) FROM generate_series($1::integer, $1 + 9) n, generate_series(0, $2 - 1) key ORDER BY n", published, keys)
		published += 10
		return published >= perKey && len(hosts[0].Runs()) > 0 && len(hosts[1].Runs()) > 0
	})
	f.awaitRows(statusQuery, "(t,g,0)")
	f.awaitRows("SELECT count(*) FROM longshore.entries", "(0)")
	mu.Lock()
	defer mu.Unlock()
	for key, got := range handled {
		if !slices.Equal(got, upTo(published)) {
			t.Errorf("the key %d got %v, want 0 to %d", key, got, published-1)
		}
	}
}

func TestTemporaryGroupTakesNothingFromOthersAndEndsAtShutdown(t *testing.T) {
	f := newFixture(t)
	f.produce("before")
	s := f.serve(options{Temporary: true}, servicetest.Always(nil))
	f.produce("during")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "t 1 during")
	s.Stop()
	f.db.expectRows(statusQuery, "(t,,2)")
	f.subscribe(f.connect(), options{Group: "g"}).expect("before", "during")
}

func TestTemporaryGroupExpiresWithoutItsReplica(t *testing.T) {
	f := newFixture(t)
	f.db.exec("SELECT create_group('t', 'durable'), create_group('t', 'crashed', true), create_group('t', 'running', true)")
	f.produce("1")
	f.db.exec("UPDATE groups SET seen_at = seen_at - interval '4 minutes'; SELECT join_group('t', 'running', true)")
	f.db.exec("UPDATE groups SET seen_at = seen_at - interval '1 minute'")
	f.produce("2")
	f.db.expectRows(statusQuery, "(t,crashed,1) (t,durable,2) (t,running,2)")
	f.db.exec("SELECT sweep('epoch')")
	f.db.expectRows(statusQuery, "(t,durable,2) (t,running,2)")
}

func TestReplicaLearnsThatItsTemporaryGroupHasMissedMessages(t *testing.T) {
	f := newFixture(t)
	f.db.exec("SELECT create_group('t', 'slow', true); UPDATE groups SET seen_at = seen_at - interval '5 minutes'")
	f.db.expectRows("SELECT created FROM join_group('t', 'slow', true)", "(t)")
}

func TestMessagesCommittedForARemovedGroupReachNoOtherAndAreDeleted(t *testing.T) {
	f := newFixture(t)
	f.db.exec("SELECT create_group('t', 'first'), create_group('t', 'removed'), publish('waits', 'x')")
	publisher := f.newClient()
	publisher.exec("BEGIN; SELECT publish('t', 'x')")
	f.db.exec("SELECT remove_group('t', 'removed'), create_group('t', 'new')")
	publisher.exec("COMMIT")
	f.db.exec("SELECT remove_leftovers()")
	f.db.expectRows(statusQuery, "(t,first,1) (t,new,0) (waits,,1)")
}

func TestReplicaCreatesItsRemovedGroupAgain(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	f.produce("removed")
	sub.expect("removed")
	f.db.expectRows("SELECT remove_group('t', 'g')", "(1)")
	f.db.expectRows("SELECT (SELECT count(*) FROM deliveries), (SELECT count(*) FROM cursors WHERE group_id = 1)", "(0,0)")
	if voids := sub.receive(servicetest.AmpleRoom).Voids; len(voids) != 1 || voids[0].Returns {
		t.Errorf("got the voids %+v, want one that does not return", voids)
	}
	f.awaitLog("WARN", "the group was removed with its unacked messages")
	f.produce("new")
	sub.expect("new")
}

func TestGroupFunctionsRefuseBadInput(t *testing.T) {
	f := newFixture(t)
	f.db.expectError("SELECT create_group('t', '')", "22023", `invalid group name ""`)
	f.db.expectError("SELECT remove_group('t', 'g')", "P0002", `the topic "t" has no group "g"`)
}

func TestAbandonedGroupsAreReportedUntilTheyAreRemovedOrRead(t *testing.T) {
	const abandonedQuery = "SELECT topic, group_name FROM abandoned ORDER BY 1, 2"
	f := newFixture(t)
	conn := f.connect()
	findDestination := func(topic string) error {
		return conn.(pluginapi.DestinationFinder).FindDestination(t.Context(), pluginapi.Target{Name: topic})
	}
	f.db.exec("SELECT create_group('t', 'gone'), create_group('t', 'back'), publish('t', 'x'), publish('unread', 'y')")
	f.db.expectRows(abandonedQuery, "")
	f.db.exec("UPDATE groups SET seen_at = '2020-01-02 12:00'; UPDATE messages SET published_at = '2020-01-02 12:00'")
	f.subscribe(conn, options{Group: "back"})
	f.db.expectRows(abandonedQuery, "(t,gone) (unread,)")

	expectWarning := func(err error, text string) {
		t.Helper()
		if finding, _ := errors.AsType[*pluginapi.Finding](err); finding == nil || !finding.Warning || !strings.HasSuffix(finding.Message, text) {
			t.Errorf("got %v, want a warning that ends with %q", err, text)
		}
	}
	expectWarning(findDestination("unread"), `the topic "unread" has had messages but no group since 2020-01-02`)
	expectWarning(conn.(pluginapi.SourceFinder).FindSource(t.Context(), pluginapi.Registration{Name: "t"}), `the group "gone" of the topic "t" has had no replica since 2020-01-02`)
	expectWarning(findDestination("other"), "no readers, so its messages pile up")

	f.db.expectRows("SELECT remove_group(topic, group_name) FROM abandoned", "(1) (1)")
	f.db.expectRows(statusQuery, "(t,back,1)")
	check(t, findDestination("t"))
}
