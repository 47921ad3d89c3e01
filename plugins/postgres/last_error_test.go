// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"encoding/hex"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
)

// requeue requeues a delivery without a delay, and returns the status.
func (s subscription) requeue(d pluginapi.Delivery, lastError string) pluginapi.ResultStatus {
	return s.Settle(s.t.Context(), []pluginapi.Verdict{{Handle: d.Handle, Kind: core.VerdictRequeue, LastError: lastError}})[0].Status
}

// expectLastErrors checks the LastError of each of the group's messages, oldest first.
func (f *fixture) expectLastErrors(conn pluginapi.Conn, want ...string) {
	f.Helper()
	query := pluginapi.QueueQuery{Queue: pluginapi.Queue{Name: "t", Group: "g"}, Limit: 1000, MaxBytes: 1 << 30}
	page, err := conn.(pluginapi.QueueLister).ListQueued(f.Context(), query)
	check(f, err)
	var got []string
	for _, m := range slices.Backward(page.Messages) {
		got = append(got, m.LastError)
	}
	servicetest.Expect(f, "last errors", got, want...)
}

func TestLastErrorStaysUntilTheNextFailureAndChangesNoHeader(t *testing.T) {
	f := newFixture(t)
	conn := f.connect()
	sub := f.subscribe(conn, options{Group: "g", Lease: longLease})
	m := servicetest.Message("t", "1", "partition-key", "k")
	f.publish(conn, m)
	d := sub.expect("1")[0]
	for _, step := range []struct {
		verdict pluginapi.Verdict
		want    string
	}{
		{pluginapi.Verdict{}, ""},
		{pluginapi.Verdict{LastError: "first"}, "first"},
		{pluginapi.Verdict{}, "first"},
		{pluginapi.Verdict{Refund: true}, "first"},
		{pluginapi.Verdict{LastError: "second"}, "second"},
	} {
		step.verdict.Handle = d.Handle
		step.verdict.Kind = core.VerdictRequeue
		sub.Settle(t.Context(), []pluginapi.Verdict{step.verdict})
		d = sub.expect("1")[0]
		f.expectLastErrors(conn, step.want)
		if d.LastError != step.want {
			t.Errorf("the redelivery has the error %q, want %q", d.LastError, step.want)
		}
		if diff := cmp.Diff(d.Message, m.Message); diff != "" {
			t.Fatalf("the redelivery differs (-got +want):\n%s", diff)
		}
	}
	sub.ack([]pluginapi.Delivery{d})
	f.expectStored()
}

func TestLastErrorStaysInItsGroup(t *testing.T) {
	f := newFixture(t)
	f.db.exec("SELECT create_group('t', 'g')")
	conn := f.connect()
	other := f.subscribe(conn, options{Group: "other", Lease: longLease})
	f.produce("1")
	other.requeue(other.expect("1")[0], "failed")
	f.expectLastErrors(conn, "")
}

func TestLostLeaseStoresNoError(t *testing.T) {
	f := newFixture(t)
	conn := f.connect()
	sub := f.subscribe(conn, options{Group: "g", Lease: longLease})
	f.produce("1")
	d := sub.expect("1")[0]
	f.db.exec("UPDATE deliveries SET lease = 7") // simulate another replica claiming the message
	if status := sub.requeue(d, "late"); status != pluginapi.ResultStale {
		t.Errorf("got the status %v, want stale", status)
	}
	f.expectLastErrors(conn, "")
}

func TestErrorsOfAnyBytesAreStoredInAnyEncoding(t *testing.T) {
	f := emptyFixture(t)
	name := value[string](f.db, "SELECT current_database() || '_latin1'")
	f.db.exec("CREATE DATABASE " + name + " TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C'")
	f.editURL(func(u *url.URL) { u.Path = "/" + name })
	f.db = f.newClient()
	conn := f.connect()
	sub := f.subscribe(conn, options{Group: "g", Lease: longLease})
	texts := slices.Repeat([]string{"a\x00b", "\xff\xe2\x82", `'); {"\x", NULL} $1`, strings.Repeat("失", 340), ""}, 200)
	f.produce(make([]string, len(texts))...)
	var verdicts []pluginapi.Verdict
	for i, d := range sub.take(len(texts)) {
		verdicts = append(verdicts, pluginapi.Verdict{Handle: d.Handle, Kind: core.VerdictRequeue, LastError: texts[i]})
	}
	for _, r := range sub.Settle(t.Context(), verdicts) {
		if r.Status != pluginapi.ResultDone {
			t.Fatalf("a nack has failed: %+v", r)
		}
	}
	f.expectLastErrors(conn, texts...)
}

func TestNackSucceedsIfItsErrorCannotBeStored(t *testing.T) {
	f := newFixture(t)
	f.db.exec("ALTER TABLE messages ADD CHECK (cardinality(headers) = 0)")
	sub := f.subscribe(f.connect(), options{Group: "g", Lease: longLease})
	f.produce("1")
	for range 2 {
		if status := sub.requeue(sub.expect("1")[0], "failed"); status != pluginapi.ResultDone {
			t.Fatalf("got the status %v, want done", status)
		}
	}
	if lines := f.log.Lines("WARN", "could not store why"); len(lines) != 1 {
		t.Errorf("got the warnings %q, want one", lines)
	}
}

// The server logs the text of slow and failed queries, so handler errors must not appear in that text.
func TestErrorIsNotInTheTextOfAQuery(t *testing.T) {
	f := newFixture(t)
	f.db.exec(`CREATE TABLE public.queries (query text);
		CREATE FUNCTION record_query() RETURNS trigger LANGUAGE plpgsql AS $$
			BEGIN INSERT INTO public.queries VALUES (current_query()); RETURN NULL; END $$;
		CREATE TRIGGER recorded AFTER UPDATE ON messages EXECUTE FUNCTION record_query()`)
	sub := f.subscribe(f.connect(), options{Group: "g", Lease: longLease})
	f.produce("1")
	const personal = "alice"
	sub.requeue(sub.expect("1")[0], personal)
	query := value[string](f.db, "SELECT query FROM public.queries")
	if strings.Contains(query, personal) || strings.Contains(query, hex.EncodeToString([]byte(personal))) {
		t.Errorf("the error is in the query %q", query)
	}
}
