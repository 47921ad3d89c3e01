// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package compat_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var recordDir = flag.String("record", "", "keep the recorded files in this new `directory`; make baseline sets it")

// nonPortable matches the lines of a dump that name the machine's PostgreSQL build, that
// only psql understands, or that PostgreSQL 14 refuses.
var nonPortable = regexp.MustCompile(`(?m)^(-- Dumped |\\restrict |\\unrestrict |SET transaction_timeout ).*\n`)

// make baseline runs this test to record a release's files. It also runs with the other tests, so
// that it still works at the next release.
func TestRecordedJournalsListAndRunTheirStoredWork(t *testing.T) {
	release := *recordDir
	if release == "" {
		release = filepath.Join(t.TempDir(), "release")
	}
	check(t, os.Mkdir(release, 0o755))
	recordStream(t, release)
	recordReport(t, release)
	writeJSON(t, filepath.Join(release, "kafka.json"), newKafkaCluster(t).leaveCommits())
	recordSQS(t, release)
	t.Run("plugins", func(t *testing.T) {
		recordPlugins(t, filepath.Join(release, "plugins"))
		checkPlugins(t, filepath.Join(release, "plugins"))
	})
	t.Run("SQLite", func(t *testing.T) {
		recordSQLite(t, release)
		checkSQLite(t, release)
		checkSources(t, release)
		checkExport(t, release)
		recordNamedSQLite(t, release)
		checkNamedSQLite(t, release)
		recordGatewaySQLite(t, release)
		checkGatewaySQLite(t, release)
		recordRelay(t, release)
		checkRelay(t, release)
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		server := postgres.New(t, "fsync=off")
		recordPostgres(t, server, release)
		checkPostgres(t, server, release)
		recordInbox(t, server, release)
		checkInbox(t, server, release)
		recordNamedPostgres(t, server, release)
		checkNamedPostgres(t, server, release)
		recordGatewayPostgres(t, server, release)
		checkGatewayPostgres(t, server, release)
		recordQueue(t, server, release)
		recordMove(t, server, release)
		checkMove(t, server, release)
	})
}

func recordStream(t *testing.T, release string) {
	stream := t.TempDir()
	// Each run appends five records, so that the stream rotates between runs.
	appendOrders := func(first, last int) {
		for start := first; start <= last; start += 5 {
			var lines strings.Builder
			for n := start; n < start+5; n++ {
				fmt.Fprintf(&lines, "[orders] order-%060d\n", n)
			}
			run(t, stream, "append", lines.String())
		}
	}
	// Rotation deletes these records, so their key remains only in the key index.
	run(t, stream, "append", "[retired] 1\n[retired] 2\n[retired] 3\n")
	appendOrders(1, 50)
	run(t, stream, "group", "")
	appendOrders(51, 65)
	run(t, stream, "append", "[bad] a record with headers\n")
	check(t, os.CopyFS(filepath.Join(release, "stream"), os.DirFS(stream)))

	for _, service := range []string{"replay", "seek", "group"} {
		write(t, filepath.Join(release, service+".txt"), []byte(run(t, stream, service, "")))
	}
}

func recordReport(t *testing.T, release string) {
	settings := filepath.Join(t.TempDir(), "settings.yaml")
	write(t, settings, []byte(`path: "{dir}/log.ss"`))
	options := filepath.Join(t.TempDir(), "options.yaml")
	write(t, options, []byte("start: end"))
	longshore(t, "", "", "conform", filepath.Join(bin, "longshore-transport-file"), "--settings", settings, "--options", options,
		"--run", "^(describe|unsettled)/", "--card", filepath.Join(release, "report.json"))
}

func recordSQS(t *testing.T, release string) {
	records := make(map[string]sqsRecord)
	for sample, m := range sqsSamples() {
		t.Run("SQS/"+sample, func(t *testing.T) {
			sent := sendToSQS(t, m)
			records[sample] = sqsRecord{m.Message.Name, sent, receiveFromSQS(t, m.Message.Name, sent)}
		})
	}
	writeJSON(t, filepath.Join(release, "sqs.json"), records)
}

func recordSQLite(t *testing.T, release string) {
	path := filepath.Join(t.TempDir(), "sqlite.db")
	j, admin := openSQLite(t, path)
	s := newShop(t, j, admin)
	s.leaveWork(func() {})
	commands := s.listingCommands()
	writeJSON(t, filepath.Join(release, "sources.json"), readSources(t, j.Sources()))
	check(t, admin.Close())
	check(t, j.Close()) // the last writer moves the write-ahead log into the file
	write(t, filepath.Join(release, "sqlite.db"), read(t, path))
	recordListing(t, path, commands, filepath.Join(release, "sqlite.json"))
	write(t, filepath.Join(release, "export.jsonl"), inspect(t, path, "dlq export"))
}

func recordPostgres(t *testing.T, server *postgres.Server, release string) {
	ctx := t.Context()
	url := server.Database(t)
	pool := postgres.Pool(t, url)
	j := openPostgres(t, pool)
	s := newShop(t, j, j.Admin())
	payments := s.handlePayments()
	s.leaveWork(func() {
		s.deliver("payments", sample("payment 1").With(core.IDHeader, "payment 1"))
		check(t, payments.PauseAll(ctx))
		// Send one outbox message, so that the journal has a relay row for the endpoint.
		check(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			return host.PublishTx(ctx, j.Tx(tx), s.bus.To("receipts"), []byte("receipt"))
		}))
		s.wantPublished("receipts", "receipt")
		waittest.Until(t, "the outbox is empty", func() bool {
			var rows int
			check(t, pool.QueryRow(ctx, "SELECT count(*) FROM longshore.outbox").Scan(&rows))
			return rows == 0
		})
	})
	check(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		for _, id := range []string{"shipment 1", "shipment 2"} {
			if err := host.PublishTx(ctx, j.Tx(tx), s.bus.To("shipments"), []byte(id), host.WithHeader(core.IDHeader, id)); err != nil {
				return err
			}
		}
		return host.PublishTx(ctx, j.Tx(tx), s.bus.To("surveys"), []byte("survey"), host.WithDelay(century))
	}))
	commands := s.listingCommands()
	check(t, j.Close(ctx))
	recordDump(t, url, filepath.Join(release, "postgres.sql"))
	recordListing(t, url, commands, filepath.Join(release, "postgres.json"))
}

func recordNamedSQLite(t *testing.T, release string) {
	path := filepath.Join(t.TempDir(), "sqlite.db")
	j, admin := openSQLite(t, path)
	commands := newShop(t, j, admin).leaveNamed()
	check(t, admin.Close())
	check(t, j.Close())
	write(t, filepath.Join(release, "named-sqlite.db"), read(t, path))
	recordListing(t, path, commands, filepath.Join(release, "named-sqlite.json"))
}

func recordNamedPostgres(t *testing.T, server *postgres.Server, release string) {
	url := server.Database(t)
	j := openPostgres(t, postgres.Pool(t, url))
	commands := newShop(t, j, j.Admin()).leaveNamed()
	for i := range commands {
		commands[i] += " --service shop" // release e1704c4b does not find a service that has only named messages
	}
	check(t, j.Close(t.Context()))
	recordDump(t, url, filepath.Join(release, "named-postgres.sql"))
	recordListing(t, url, commands, filepath.Join(release, "named-postgres.json"))
}

// recordInbox stores a journal that has an inbox mark of every kind.
func recordInbox(t *testing.T, server *postgres.Server, release string) {
	url := server.Database(t)
	j := openPostgres(t, postgres.Pool(t, url))
	s := newShop(t, j, j.Admin())
	s.handleWithInboxes()
	s.result = func(payload string) error {
		if payload == "refused" {
			return host.DeadLetter(errOutOfStock)
		}
		return nil
	}
	service := hosttest.Start(t, s.host)
	s.deliverMarked()
	s.deliver("event", resentEvent("first send"))
	check(t, service.Stop())
	check(t, j.Close(t.Context()))
	recordDump(t, url, filepath.Join(release, "inbox.sql"))
}

func recordDump(t *testing.T, url, file string) {
	dump := exec.CommandContext(t.Context(), "pg_dump", "--inserts", "--no-owner", "--no-privileges", url)
	dump.Stderr = t.Output()
	script, err := dump.Output()
	if err != nil {
		t.Fatalf("run pg_dump: %v; put the bin directory of PostgreSQL on PATH", err)
	}
	write(t, file, nonPortable.ReplaceAll(script, nil))
}

// leaveWork runs the shop with failing handlers, and stops it once its journal holds every kind of
// pending work. It calls beforeShutdown while the shop is still running.
//
// [shop.resume] expects this work in the journals of all releases. Record a new kind of
// work in a journal of its own.
func (s *shop) leaveWork(beforeShutdown func()) {
	t := s.t
	s.result = func(payload string) error {
		switch payload {
		case "payment 1":
			return nil
		case "bob 1":
			return host.DeadLetter(errOutOfStock)
		}
		return errOutOfStock
	}
	s.broker.FailPublishes("audits/dead", hosttest.Refused, hosttest.Always)
	service := hosttest.Start(t, s.host)

	s.deliver("emails", sample("email"))              // a delayed copy
	s.deliver("audits", sample("audit"))              // a parked dead letter
	s.deliver("invoices", sample("invoice \x00\xff")) // a local retry
	_, err := s.reminders.Publish(t.Context(), []byte("reminder"), host.WithDelay(century))
	check(t, err)
	// A retry blocks the key alice, and a dead letter blocks the key bob.
	for _, key := range []string{"alice", "bob"} {
		for n := 1; n <= 3; n++ {
			s.deliver("accounts", sample(fmt.Sprint(key, " ", n)).With("partition-key", key))
		}
	}

	failedAgain := s.storeDeadLetter("order 1")
	edited := s.storeDeadLetter("order 2")
	awaitingReplay := s.storeDeadLetter("order 3")
	replayID := s.requestReplay(failedAgain)
	waittest.Until(t, "the replay has failed", func() bool {
		replay, err := s.admin.Replay(t.Context(), replayID)
		check(t, err)
		return replay.State == dlq.ReplayDone
	})

	beforeShutdown()
	check(t, service.Stop())
	check(t, s.admin.(journal.Editor).EditDeadLetter(t.Context(), edited, sampleHeaders, []byte("order 2 edited")))
	check(t, s.admin.CancelReplay(t.Context(), s.requestReplay(edited)))
	s.requestReplay(awaitingReplay)
}

// leaveNamed stores the messages that [shop.resumeNamed] expects, and returns the commands that print them.
func (s *shop) leaveNamed() (commands []string) {
	service := hosttest.Start(s.t, s.host)
	for _, name := range []string{"to-cancel", "to-replace", "for-zoë"} {
		_, err := s.reminders.Publish(s.t.Context(), []byte(name),
			host.WithScheduleName(name), host.WithDelay(century), host.WithHeader("Signature", "\x00\xff"))
		check(s.t, err)
	}
	check(s.t, service.Stop())
	commands = []string{"scheduled list"}
	for _, entry := range s.entries(scheduled) {
		commands = append(commands, "scheduled show "+entry.ID)
	}
	return commands
}

// storeDeadLetter lets an order use up its attempts, and returns the ID of its dead letter.
func (s *shop) storeDeadLetter(payload string) string {
	before := len(s.deadLetters())
	s.deliver("orders", sample(payload))
	waittest.Until(s.t, payload+" is a dead letter", func() bool { return len(s.deadLetters()) > before })
	return s.deadLetters()[before].ID
}

func (s *shop) requestReplay(letter string) (id string) {
	replays, err := s.admin.RequestReplay(s.t.Context(), journal.DeadLetterFilter{IDs: []string{letter}}, dlq.ReplayOptions{})
	check(s.t, err)
	return replays[0].ID
}

// listingCommands returns the commands that print everything in the shop's journal.
func (s *shop) listingCommands() []string {
	commands := []string{"retries list", "scheduled list", "dlq list", "dlq replays"}
	for _, entry := range s.entries(retries) {
		commands = append(commands, "retries show "+entry.ID)
	}
	for _, entry := range s.entries(scheduled) {
		commands = append(commands, "scheduled show "+entry.ID)
	}
	for _, letter := range s.deadLetters() {
		commands = append(commands, "dlq show "+letter.ID)
	}
	return commands
}

func recordListing(t *testing.T, location string, commands []string, file string) {
	listing := make(map[string]json.RawMessage)
	for _, command := range commands {
		listing[command] = inspect(t, location, command)
	}
	writeJSON(t, file, listing)
}

func writeJSON(t *testing.T, file string, value any) {
	t.Helper()
	content, err := json.MarshalIndent(value, "", "\t")
	check(t, err)
	write(t, file, append(content, '\n'))
}

func write(t *testing.T, path string, content []byte) {
	t.Helper()
	check(t, os.WriteFile(path, content, 0o644))
}
