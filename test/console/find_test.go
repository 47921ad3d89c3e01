// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/erase"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	transport "github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

func TestEveryToolSeesAMessageWhereverItWaits(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	all := s.put("alice", "")
	s.put("bob", "")
	s.checkNoPlaceIsMissing(all)

	// The results must not depend on the search term, the page size, or using the database or the API.
	var paged search.Page
	for more := true; more; more = paged.NextAfter != "" {
		paged.Append(s.find("URL --text ALICE --limit 2 --after=" + paged.NextAfter))
	}
	servicetest.Expect(t, "pages", placesOf(paged.Items), all...)
	servicetest.Expect(t, "through the API", placesOf(s.find(s.link+" alice").Items), all...)
	for _, m := range paged.Items {
		if found := s.find("URL --message-id " + m.MessageID).Items; !strings.HasPrefix(m.Preview, "nobody") && (len(found) != 1 || found[0].ID != m.ID) {
			t.Errorf("by the ID of %q: got %+v", m.Preview, found)
		}
		if found := s.findInAPI(m.ID); !slices.ContainsFunc(found, func(f search.Match) bool { return f.Preview == m.Preview }) {
			t.Errorf("by the stored ID %s: got %+v", m.ID, found)
		}
	}
	s.longshore(0, "find URL alice", "bank is busy", "card declined", "Looked in outbox; ", "Could not look in endpoint events", "ID: no record",
		"nothing, until the service has mail")
	publish("receipts", host.WithHeader(core.IDHeader, "receipt-7"))(s, core.Message{Payload: []byte("carol"), Headers: servicetest.Headers("partition-key", "carol")})
	s.awaitFound("carol")
	s.longshore(0, "find URL receipt-7", "Found 0 messages", "ID: handled")

	s.put("dave", "queued scheduled")
	s.put("erin", "queued waiting")
	s.sql("SELECT longshore_queue.publish('receipts', 'x', delay => '1 day'), longshore_queue.publish('salaries', 'frank')")
	runBrowser(t.Context(), t, "find.mjs", s.link, append([]string{programtest.Path(t, "./cmd/longshore"), s.url}, all...)...)
	s.awaitFound("dave")

	inUse := []string{"queued running", "retry running", "retry publishing"}
	s.longshore(11, "erase URL --key alice --yes", "Deleted 9 messages", "5 queued messages (queue:broker:", "may remain in endpoint events")
	s.awaitFound("alice", slices.DeleteFunc(slices.Clone(all), func(p string) bool { return !strings.HasPrefix(p, "queued") && !slices.Contains(inUse, p) })...)
	s.longshore(11, "erase URL --text alice --yes --queued", "Deleted 4 messages", "2 queued messages", "1 queued message", "2 retries")
	s.awaitFound("alice", append(inUse, "queued ready for billing", "queued ready for nobody")...)
	s.longshore(11, "erase URL --key alice --yes --queued --group billing --group=", "Deleted 2 messages")
	s.awaitFound("alice", inUse...)
	s.awaitFound("bob", all...)

	s.unblock()
	s.longshore(0, "retries run-now URL --subscription payments")
	s.expectHandled("bob queued", "running", "held", "held too")
	s.expectHandled("bob retry (waiting|held)", "waiting", "held")
	s.awaitFound("alice", "retry publishing")
	s.Stop()
	s.expectHandled("alice", "running", "running")
	s.longshore(0, "erase URL --text alice --yes", "Deleted 1 message.")
	if tables := s.tablesWith("alice", true); len(tables) > 0 {
		t.Errorf("the erased person is still in %q", tables)
	}
}

// checkNoPlaceIsMissing checks that the variable places has an entry for every message kind, state and table.
func (s *shop) checkNoPlaceIsMissing(names []string) {
	var wanted []string
	for _, dir := range []string{"../../internal/journal/stored", "../../host/journaltype"} {
		files, _ := filepath.Glob(dir + "/*.go")
		for _, file := range files {
			source, err := os.ReadFile(file)
			must(s.T, err)
			for _, constant := range regexp.MustCompile(`\b(?:Kind|State) += "(\w+)"`).FindAllStringSubmatch(string(source), -1) {
				wanted = append(wanted, constant[1])
			}
		}
	}
	if !slices.Contains(wanted, "outbox") || !slices.Contains(wanted, "parked") {
		s.Fatalf("got the kinds and states %q: have they moved?", wanted)
	}
	for state := range transportpb.QueuedState_name {
		wanted = append(wanted, "queued "+string(queue.States[state]))
	}
	for _, words := range wanted {
		if !strings.Contains(strings.Join(names, ","), words) {
			s.Errorf("no message waits as %q: add it to places", words)
		}
	}
	withoutMessages := strings.Fields(`crash_marks cursors dedup_ids deliveries groups holds imports inbox letter_groups
		migrations pauses queues rate_limits relays replays replicas sources waits`)
	for _, table := range s.tablesWith("alice", false) {
		if !slices.Contains(withoutMessages, table) {
			s.Errorf("no message waits in the table %s: add it to places, or to withoutMessages", table)
		}
	}
}

// tablesWith returns the tables that contain text. If the last argument is false, it returns those that do not.
func (s *shop) tablesWith(text string, has bool) []string {
	rows, _ := s.pool.Query(s.Context(), `SELECT tablename::text FROM pg_tables WHERE CASE WHEN schemaname LIKE 'longshore%' THEN
		$2 = (query_to_xml(format('SELECT t::text FROM %I.%I t', schemaname, tablename), true, true, '')::text ~ $1) END`, fmt.Sprintf("%s|%[1]x", text), has)
	tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
	must(s.T, err)
	return tables
}

// expectHandled waits for the handled payloads that match pattern, and checks their suffixes.
func (s *shop) expectHandled(pattern string, endings ...string) {
	s.Helper()
	var got []string
	s.Eventually(pattern+" is handled", func() bool {
		s.locked(func() { got = regexp.MustCompile(pattern+".*").FindAllString(strings.Join(s.handled, "\n"), -1) })
		return len(got) >= len(endings)
	})
	if !slices.EqualFunc(got, endings, strings.HasSuffix) {
		s.Errorf("handled %q, want the endings %q", got, endings)
	}
}

func TestOtherServicesInTheDatabaseAreNamed(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.put("alice", "queued ready for billing")
	billing, err := pgjournal.Open(t.Context(), s.pool, "billing")
	must(t, err)
	defer billing.Close(t.Context())
	retry := host.JournalEntry{Copy: copyTo("mail", core.Message{Payload: []byte("alice")}), Due: time.Now().Add(time.Hour)}
	_, err = billing.Write(t.Context(), host.JournalBatch{Add: []host.JournalEntry{retry}})
	must(t, err)

	const leftOut = "Left out the journal of service billing"
	s.longshore(0, "find URL --service shop alice", "Found 1", leftOut)
	s.longshore(0, "find "+s.link+" alice", leftOut)
	const eraseAlice = "erase URL --service shop --text alice --queued --group billing "
	s.longshore(0, eraseAlice+"--dry-run", "Skipped the journal of service billing")
	s.longshore(0, eraseAlice+"--yes", "Deleted 1 message", "use --service billing")
	var report erase.Report
	must(t, json.Unmarshal([]byte(s.longshore(0, eraseAlice+"--yes -o json")), &report))
	servicetest.Expect(t, "skipped services", report.SkippedServices, "billing")
}

func TestCommandsChangeQueuedMessagesOnlyWhenAsked(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	all := s.put("alice", "queued")
	s.sql("SELECT longshore_queue.publish('invoices', 'bob queued scheduled', key => 'bob', delay => '1 day')")
	retry := s.idOf("alice", "queued waiting")
	s.longshore(0, "retries list URL", retry, "Left out groups")
	s.longshore(0, "retries show URL "+retry, "group shipping", "alice queued waiting", "Last error", "bank is busy")
	s.longshore(0, "scheduled list URL", "alice queued scheduled", "bob queued scheduled")
	s.longshore(0, "queue list URL --topic ordered --state held", "held too")
	s.Eventually("status counts them", func() bool {
		return strings.Contains(s.longshore(0, "status "+s.link), "Retries: 1 waiting, 0 parked\nScheduled messages: 1\n")
	})

	s.longshore(0, "retries cancel URL --all --yes", "Cancelled 0 retries", "add --queued")
	s.longshore(0, "retries cancel URL --all --queued --dry-run", "Would cancel 1 retry.")
	s.longshore(0, "retries cancel URL --key alice --queued --dry-run", "Would cancel 3 retries.", "Would skip 1", "ByKeyFunc")
	s.longshore(2, "scheduled cancel URL "+retry, "nothing was changed")
	s.longshore(1, "retries cancel URL "+s.idOf("alice", "queued running"), "Skipped 1 message")
	s.longshore(0, "retries run-now URL "+s.idOf("alice", "queued held"), "Held messages still wait")
	s.longshore(2, "queue purge URL --topic ordered --group shipping", "add --yes")
	s.longshore(2, "queue purge URL --topic ordered --group= --yes", "has no group")
	s.awaitFound("alice", all...)

	s.longshore(0, "scheduled send-now URL --all --queued --yes", "Made 1 scheduled message due")
	s.expectHandled("alice", "queued scheduled")
	s.longshore(0, "retries cancel URL --all --queued --yes", "Cancelled 1 retry.")
	s.longshore(1, "queue purge URL --topic ordered --group shipping --yes", "Deleted 2 queued messages", "Skipped 1")
	s.longshore(0, "scheduled cancel URL "+s.idOf("bob", "queued scheduled"), "Cancelled 1")
	s.awaitFound("alice", "queued running", "queued ready for billing", "queued ready for nobody")

	// One key gets more delayed messages than a single call can change, so the command must page.
	s.sql("SELECT longshore_queue.publish('ordered', 'carol ' || n, key => 'carol', delay => '1 day') FROM generate_series(1, 1100) n")
	s.Eventually("the group has reached them", func() bool { return strings.Contains(s.longshore(0, "status "+s.link), "Scheduled messages: 1100") })
	s.longshore(0, "scheduled send-now URL --all --queued --yes", "Made 1100")
	var numbers []string
	for n := range 1100 {
		numbers = append(numbers, fmt.Sprint(" ", n+1))
	}
	s.expectHandled("carol", numbers...)
}

func TestAPersonWhoIsOnlyInAQueuedRetrysErrorIsFoundAndErased(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	worker := s.newReplica()
	broker := worker.Endpoint("broker", host.Plugin{InProcess: transport.New()}, settings.Settings{URL: core.NewSecret(s.url)})
	worker.Handle(broker.Subscription("invoices", host.Options(settings.SubscribeOptions{Group: "billing"})),
		servicetest.Always(host.RetryAfter(time.Hour, errors.New("alice is unknown\x00\xff\x1b[2J"+strings.Repeat("é", 1<<20)))))
	worker.Start()
	s.send("invoices", "invoice 7")
	worker.AwaitRuns(1)
	s.Eventually("the retry is found", func() bool {
		found := s.find("URL --text alice").Items
		return len(found) == 1 && !strings.Contains(found[0].Why, "leased")
	})
	if out := s.longshore(0, "find URL alice", "attempt 1 did not succeed\n", "alice is unknown"); strings.ContainsAny(out, "\x00\x1b") {
		t.Errorf("the output has a control character: %q", out)
	}
	s.longshore(0, "erase URL --text alice --yes --queued --group billing", "Deleted 1 message")
	if tables := s.tablesWith("alice", true); len(tables) > 0 {
		t.Errorf("the erased person is still in %q", tables)
	}
}

func TestAQueueThatWasNotSearchedIsReported(t *testing.T) {
	t.Parallel()
	s := startShop(t)
	s.put("alice", "queued waiting")
	s.put("bob", "queued waiting")
	agree := func(erase.Report) error { return nil }
	expectGap := func(q erase.Query, reason string) {
		t.Helper()
		if r, err := erase.Run(t.Context(), s.journal.Admin(), q, agree); !errors.Is(err, erase.ErrIncomplete) || r.Gaps[0].Reason != reason {
			t.Errorf("got %+v and %v, want the gap %s", r, err, reason)
		}
	}
	q := erase.Query{Key: "bob"}
	expectGap(q, "unreachable")
	q.Queues = &erase.Queues{Host: s.Host, Delete: true}
	if r, err := erase.Run(t.Context(), s.journal.Admin(), q, agree); err != nil || r.Deleted != 1 {
		t.Errorf("got %+v and %v, want one deleted message", r, err)
	}
	s.sql("SELECT longshore_queue.publish('refunds', 'bob', delay => '1 day'), longshore_queue.publish('refnuds', 'x')")
	expectGap(q, "unkeyed")

	// Record an earlier transport for the endpoint, which may still have messages.
	_, err := sources.Update(t.Context(), s.journal.Sources(), func(state *sources.State) error {
		state.Sources = append(state.Sources, &sources.Source{ID: 100, Source: stored.Source{Endpoint: "events", Transport: "redis", Searchable: true}})
		return nil
	})
	must(t, err)
	s.longshore(11, "find URL alice", "Found 1", "endpoint events (redis)")
	s.longshore(0, "queue forget URL --endpoint events")
	s.longshore(0, "find URL alice", "endpoint events (hosttest)")
	s.longshore(2, "queue forget URL --endpoint events", "still uses it")
	s.Stop()

	file := filepath.Join(t.TempDir(), "service.yaml")
	plugin := programtest.Path(t, "./plugins/postgres/longshore-transport-postgres")
	const text = `{journal: {postgres: %q, service: shop}, endpoints: {broker: {transport: postgres, path: %q, settings: {url: %[1]q}}},
  subscriptions: [{from: broker, name: orders, options: {group: shipping}, exec: {command: ["true"]}}]}`
	must(t, os.WriteFile(file, fmt.Appendf(nil, text, s.url, plugin), 0o600))
	s.longshore(0, "retries list "+file, "alice queued waiting")
	s.longshore(0, "doctor "+file, `without readers: ["refnuds"]`)

	// Corrupt the journal's record of its transports. The CLI must never run a program that the record names.
	program := filepath.Join(t.TempDir(), "longshore-transport-x")
	must(t, os.WriteFile(program, []byte("#!/bin/sh\nrm \"$0\"\n"), 0o700))
	for _, details := range []string{
		`{"transport": "postgres", "searchable": true, "store": "longshore_queue@1/2"}`,
		`{"transport": "postgres", "searchable": true, "store": "a; b@1/2"}`,
		`{"transport": "postgres"}`,
		`{"transport": "` + program + `", "searchable": true}`,
	} {
		s.sql(`UPDATE longshore.sources SET record = '{"sources": [{"endpoint": "events"}, {"endpoint": "broker", ` + details[1:] + `]}'`)
		s.longshore(11, "find URL alice", "Found 0", "give a service file")
		s.longshore(11, "erase URL --text alice --yes --queued", "Deleted 0", "could not search the endpoint broker")
	}
	_, err = os.Stat(program)
	must(t, err)
	s.longshore(0, "queue forget URL --endpoint broker")
	s.longshore(0, "find URL alice")
	s.sql("UPDATE longshore.sources SET record = 'damaged'")
	s.longshore(11, "find URL alice", "Found 0", "is damaged")
	s.longshore(11, "erase URL --text alice --yes --queued", "Deleted 0", "could not search")

	// Without a source record, no consumer group is known to belong to the service.
	s.sql("DELETE FROM longshore.sources")
	s.longshore(0, "retries cancel URL --service shop --all --yes", "Cancelled 0", "no record of them")
	s.longshore(11, "erase URL --service shop --key alice --yes --queued", "Deleted 0", "orders:shipping", "no record of them")
}
