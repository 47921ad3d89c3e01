// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func countRows(t *testing.T, pool *pgxpool.Pool, table string) (rows int) {
	t.Helper()
	succeed(t, pool.QueryRow(t.Context(), "SELECT count(*) FROM longshore."+table).Scan(&rows))
	return rows
}

func commitMark(ctx context.Context, j *Journal, mark string) error {
	tx, err := j.Shared().BeginInbox(ctx, [][]byte{[]byte(mark)}, nil, forAnHour)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	return tx.Commit(ctx, nil)
}

func TestCommitsRaiseSynchronousCommitOnlyFromOffAndOnlyIfTheyMustSurvive(t *testing.T) {
	t.Parallel()
	for setting, raised := range map[string]string{"off": "local", "remote_apply": "remote_apply"} {
		ctx := t.Context()
		pool := postgres.Pool(t, server.Database(t)+"&synchronous_commit="+setting)
		j := open(t, pool, "shop")
		execute(t, pool, `CREATE TABLE commits (id serial, what text);
			CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
				INSERT INTO public.commits (what) VALUES (concat_ws(' ', TG_OP, TG_TABLE_NAME, current_setting('synchronous_commit')));
				RETURN NULL;
			END $$`)
		for _, table := range []string{"inbox", "entries", "letters", "scheduled"} {
			execute(t, pool, "CREATE CONSTRAINT TRIGGER note AFTER INSERT ON longshore."+table+" INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()")
		}
		execute(t, pool, "CREATE CONSTRAINT TRIGGER note_claim AFTER UPDATE OF owner ON longshore.entries INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()")

		must(j.replica.ownerID(ctx)) // the inbox needs a lease
		succeed(t, commitMark(ctx, j, "mark"))
		must(j.Write(ctx, host.JournalBatch{Add: []host.JournalEntry{{Due: epoch}}, DeadLetters: []dlq.Letter{{Key: "letter", Time: epoch}}}))
		must(j.Claim(ctx, host.JournalClaim{Now: time.Now(), Lease: time.Hour, Messages: 1, Bytes: 1}))
		must(j.Schedule().Write(ctx, []schedule.Change{{Name: "timer", Message: &stored.Outgoing{Copy: host.Copy{To: core.Destination{Endpoint: "bus"}}, Due: epoch}}}))
		var got []string
		succeed(t, pool.QueryRow(ctx, "SELECT array_agg(what ORDER BY id) FROM commits").Scan(&got))
		equal(t, got, []string{"INSERT inbox " + raised, "INSERT entries " + raised, "INSERT letters " + raised, "UPDATE entries off", "INSERT scheduled " + raised})
	}
}

// The test restarts PostgreSQL to simulate a failover, because the journal cannot tell the two apart.
func TestMessagesReadUnderAnEarlierServerStartAreNotRemoved(t *testing.T) {
	t.Parallel()
	ctx, pg := t.Context(), postgres.New(t, "fsync=off")
	pool := postgres.Pool(t, pg.URL("postgres"))
	j := open(t, pool, "shop")
	succeed(t, j.Shared().Join(ctx, shared.Member{Endpoints: []string{"bus"}, Connected: func(string) bool { return true }}))
	must(j.Write(ctx, host.JournalBatch{DeadLetters: []dlq.Letter{{Key: "letter", Endpoint: "bus", Subscription: "orders", Time: epoch}}}))
	must(j.Admin().RequestReplay(ctx, anyLetter, dlq.ReplayOptions{}))
	must(j.Write(ctx, host.JournalBatch{Add: []host.JournalEntry{{Due: epoch}}}))
	succeed(t, j.WriteLocal(ctx, localretry.Batch{Add: []localretry.Entry{{Key: "retry", Due: epoch}}}))
	commit(t, j, "events:1")
	waittest.Until(t, "the replica is the relay", func() bool { return len(j.Shared().View().Relays) > 0 })

	// read claims one message of each kind, and returns a function that deletes them.
	read := func() (remove func()) {
		var copies []host.JournalEntry
		var retries []localretry.Entry
		waittest.Until(t, "the copy and the retry are claimed", func() bool {
			copies = append(copies, must(j.Claim(ctx, host.JournalClaim{Now: time.Now(), Lease: time.Hour, Messages: 1, Bytes: 1}))...)
			retries = append(retries, must(j.ClaimLocal(ctx, localretry.Claim{Now: time.Now(), Messages: 1, Bytes: 1}))...)
			return len(copies) > 0 && len(retries) > 0
		})
		replay := must(j.RunningReplays(ctx))[0].ID
		letters := must(j.ReadReplay(ctx, replay, "", 1, 1))
		lanes, _, err := j.Shared().ReadOutbox(ctx, "bus", nil, 2)
		succeed(t, err)
		return func() {
			must(j.Write(ctx, host.JournalBatch{Remove: []string{copies[0].ID}}))
			succeed(t, j.WriteLocal(ctx, localretry.Batch{Remove: []string{retries[0].ID}}),
				j.RecordReplay(ctx, replay, dlq.Progress{Succeeded: []string{letters[0].ID}}), j.Shared().SettleOutbox(ctx, lanes[0]))
		}
	}
	left := func() []int {
		return []int{countRows(t, pool, "entries"), countRows(t, pool, "letters"), countRows(t, pool, "outbox")}
	}

	remove := read()
	pg.ShutDown(t)
	pg.Start(t)
	restarted := time.Now()
	pool.Reset()
	waittest.Until(t, "two heartbeats have reached the new server", func() bool {
		view := j.Shared().View()
		return view.At.After(restarted) && j.replica.stable.Load()
	})
	remove()
	equal(t, left(), []int{2, 1, 1})
	read()()
	equal(t, left(), []int{0, 0, 0})
}

func TestOutboxKeepsUpWithACachedSequenceAndCheckNamesIt(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	n := newNode(t, pool)
	outbox := awaitPosition(t, n)
	execute(t, pool, "ALTER TABLE longshore.outbox ALTER id SET CACHE 20")
	waittest.Until(t, "the relay has no position", func() bool { return outbox.mark(everyLane).id == 0 })
	commit(t, n.journal, "events:2")
	n.awaitPublished("events", "1", "2")
	if _, warnings, err := n.journal.Check(t.Context()); len(warnings) != 1 || !strings.Contains(warnings[0], "CACHE 1") {
		t.Errorf("got %q and %v, want a warning about the cache", warnings, err)
	}
}

func TestLongHandlersFinishBehindAPoolerThatTheyExhaust(t *testing.T) {
	t.Parallel()
	const workers = 16 // two replicas then need more than PgBouncer's default of 20 connections
	pool := postgres.Pool(t, server.PgBouncer(t)+bouncerSetting+"&pool_max_conns=16")
	nodes := []*node{newNode(t, pool), newNode(t, pool)}
	var finished atomic.Int32
	var mayFinish atomic.Bool
	defer mayFinish.Store(true)
	for _, n := range nodes {
		n.start(func(ctx context.Context, _ *rawMessage) error {
			for { // use the transaction, so that the handler notices when it has lost its connection
				if _, err := InboxTx(ctx).Exec(ctx, "SELECT pg_sleep(0.2)"); err != nil {
					return err
				}
				if mayFinish.Load() {
					finished.Add(1)
					return nil
				}
			}
		}, host.Inbox(), host.Workers(workers), host.MaxAttempts(1), host.StoreDeadLetters())
	}
	for i, n := range nodes {
		for k := range workers {
			n.broker.Deliver("orders", identified(string(rune('a'+i*workers+k)), "x"))
		}
	}
	// The replica whose heartbeat times out first may free enough connections for both.
	waittest.Until(t, "an inbox is limited, and all heartbeats get through", func() bool {
		a, b := nodes[0].journal, nodes[1].journal
		return (a.db.inbox.isLimited() || b.db.inbox.isLimited()) && a.replica.stable.Load() && b.replica.stable.Load()
	})
	waittest.Until(t, "health names the pool", func() bool {
		for _, p := range append(nodes[0].Health().Problems, nodes[1].Health().Problems...) {
			if strings.Contains(p.Advice, "default_pool_size") {
				return true
			}
		}
		return false
	})
	mayFinish.Store(true)
	for _, n := range nodes {
		n.until("all messages are acked", func(host.Health) bool { return acked(n) == workers })
	}
	equal(t, []int{int(finished.Load()), countRows(t, pool, "letters")}, []int{2 * workers, 0})
	for _, n := range nodes {
		n.until("the inbox has grown back", func(host.Health) bool {
			p := n.journal.db.inbox
			p.pooler.mu.Lock()
			defer p.pooler.mu.Unlock()
			p.pooler.growAt = time.Time{}
			return !p.isLimited()
		})
	}
}
