// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/postgres"
)

// queue calls the SQL functions of one group, as a replica does.
type queue struct {
	client
	topic string
	group int32
}

// leased is a message that the SQL function claim has leased. Its payload is a number.
type leased struct {
	id, token       int64
	number, attempt int
}

// verdict is an input of the SQL function settle. Its action is (a)ck, (e)xtend, (r)equeue or (u)ndo.
type verdict struct {
	leased
	action string
	after  time.Duration
}

func acks(all []leased) (verdicts []verdict) {
	for _, l := range all {
		verdicts = append(verdicts, verdict{leased: l, action: "a"})
	}
	return verdicts
}

func newQueue(c client, topic string) queue {
	return queue{c, topic, value[int32](c, "SELECT group_id FROM join_group($1, 'g', false)", topic)}
}

// publish publishes one message for each key. The payloads are the numbers first, first+1, and so on.
// Like the plugin, it passes NULL for no delay.
func (q queue) publish(first int, keys []string, delay time.Duration) {
	q.Helper()
	const query = "SELECT publish($1, $2 + i - 1, key, delay => nullif($4::interval, '0')) FROM unnest($3::text[]) WITH ORDINALITY u (key, i)"
	q.exec(query, q.topic, first, keys, delay)
}

func (q queue) claim(ordered bool, room int, lease time.Duration) (all []leased, more bool) {
	q.Helper()
	var ids []int64
	var attempts []int
	var locations *string
	l := leased{token: rand.Int64()}
	claimed := q.conn.QueryRow(context.Background(), "SELECT ids, locations::text, attempts, more FROM claim($1, $2, $3, $4, $5)", q.group, ordered, room, l.token, lease)
	check(q, claimed.Scan(&ids, &locations, &attempts, &more))
	if len(ids) == 0 {
		return nil, more
	}
	const read = "SELECT convert_from(payload, 'UTF8')::integer FROM read($1, $2, $3::text::tid[], 1 << 30)"
	rows, _ := q.conn.Query(context.Background(), read, q.group, ids, locations)
	_, err := pgx.ForEachRow(rows, []any{&l.number}, func() error {
		l.id, l.attempt = ids[len(all)], attempts[len(all)]
		all = append(all, l)
		return nil
	})
	check(q, err)
	if len(all) != len(ids) || len(ids) > room {
		q.Fatalf("a claim with room for %d leased %d messages, of which %d can be read", room, len(ids), len(all))
	}
	return all, more
}

// settle sends the verdicts and reports which of them were applied.
func (q queue) settle(verdicts ...verdict) []bool {
	q.Helper()
	var ids, tokens, microseconds []int64
	var actions []string
	for _, v := range verdicts {
		ids = append(ids, v.id)
		tokens = append(tokens, v.token)
		actions = append(actions, v.action)
		microseconds = append(microseconds, v.after.Microseconds())
	}
	applied := make([]bool, len(verdicts))
	for _, i := range value[[]int](q.client, `SELECT settle($1, $2, $3, $4::text[]::"char"[], $5)`, q.group, ids, tokens, actions, microseconds) {
		applied[i-1] = true
	}
	return applied
}

// drain acks messages until none is available, and returns their numbers.
func (q queue) drain(ordered bool, room int, lease time.Duration) (numbers []int) {
	q.Helper()
	for {
		all, more := q.claim(ordered, room, lease)
		if len(all) == 0 && !more {
			return numbers
		}
		for _, l := range all {
			numbers = append(numbers, l.number)
		}
		q.settle(acks(all)...)
	}
}

// advance imitates the passing of time, by moving the group's timestamps back.
func (q queue) advance(d time.Duration) {
	q.Helper()
	q.exec(`WITH m AS (UPDATE messages SET not_before = not_before - $3::interval WHERE topic = $1 AND not_before IS NOT NULL),
		d AS (UPDATE deliveries SET due = due - $3::interval WHERE group_id = $2 AND due IS NOT NULL)
		UPDATE cursors SET due_from = due_from - $3::interval WHERE group_id = $2`, q.topic, q.group, d)
}

func (q queue) expectDrained(room int, want string) {
	q.Helper()
	if got := fmt.Sprint(q.drain(true, room, time.Hour)); got != want {
		q.Fatalf("got the messages %s, want %s", got, want)
	}
}

// upTo returns the numbers from 0 to n-1.
func upTo(n int) []int {
	numbers := make([]int, n)
	for i := range numbers {
		numbers[i] = i
	}
	return numbers
}

func TestMoreDelayedMessagesThanRoomAreAllDelivered(t *testing.T) {
	q := newQueue(newFixture(t).db, "t")
	q.publish(1, []string{"k", "k", "k", "k", "k"}, time.Hour)
	q.expectDrained(2, "[]")
	q.advance(time.Hour)
	q.expectDrained(2, "[1 2 3 4 5]")
}

// A claim reads the clock first, so it can see messages that were published after that reading.
func TestZeroDelayKeepsKeyOrderDuringAClaim(t *testing.T) {
	f := newFixture(t)
	q := newQueue(f.newClient(), "t")
	q.expectDrained(1, "[]") // compiles the functions, which would otherwise wait for the lock before they start
	pid := value[string](q.client, "SELECT pg_backend_pid()::text")
	blocker := f.newClient()
	blocker.exec("BEGIN; LOCK deliveries")
	var claiming sync.WaitGroup
	defer claiming.Wait()
	defer blocker.exec("COMMIT")
	claiming.Go(func() {
		t.Run("consumer", func(t *testing.T) {
			q.reporter = t
			q.expectDrained(1, "[1 2 3]")
		})
	})
	f.awaitRows("SELECT count(*) FROM pg_locks WHERE pid = "+pid+" AND NOT granted", "(1)")
	f.db.exec("SELECT publish('t', 1, 'k', delay => '0'), publish('t', 2, 'k', delay => '0'), publish('t', 3, 'k')")
}

// PostgreSQL compares this interval as equal to zero, although it adds five or six days to a date.
func TestDelayFollowsTheCalendar(t *testing.T) {
	q := newQueue(newFixture(t).db, "t")
	q.exec("SELECT publish('t', 1, delay => '1 year -360 days')")
	q.expectDrained(1, "[]")
	q.advance(7 * 24 * time.Hour)
	q.expectDrained(1, "[1]")
}

func TestExpiredLeaseCannotBeExtendedOnceAnotherClaimHasItsKey(t *testing.T) {
	q := newQueue(newFixture(t).db, "t")
	q.publish(1, []string{"k", "k"}, 0)
	run, _ := q.claim(true, 2, time.Hour)
	q.advance(time.Hour)
	q.claim(true, 1, time.Hour)
	if q.settle(verdict{run[1], "e", time.Hour})[0] {
		t.Error("two claims hold the key")
	}
}

func TestRefundedMessagesKeepTheirPlacesUnlessDelayed(t *testing.T) {
	f := newFixture(t)
	for name, keys := range map[string][]string{"unkeyed": make([]string, 6), "keyed": {"a", "b", "c", "d", "e", "f"}} {
		q := newQueue(f.db, name)
		q.publish(1, keys, 0)
		all, _ := q.claim(true, 5, time.Hour)
		q.settle(verdict{all[0], "r", 0})
		q.settle(verdict{all[1], "u", time.Hour})
		for _, l := range slices.Backward(all[2:]) {
			q.settle(verdict{l, "u", 0})
		}
		q.expectDrained(1, "[3 4 5 1 6]")
		q.advance(time.Hour)
		q.expectDrained(1, "[2]")
	}
}

// A fetch has room for three messages, and keys a and b each take one slot. The third slot must not go to
// the new message 5 while the requeued message 4 waits.
func TestNewMessageDoesNotOvertakeARefundedOneBehindKeys(t *testing.T) {
	q := newQueue(newFixture(t).db, "t")
	q.publish(1, []string{"a", "a", "b", "", ""}, 0)
	all, _ := q.claim(true, 4, time.Hour)
	for _, l := range all {
		q.settle(verdict{l, "u", 0})
	}
	q.expectDrained(3, "[1 3 2 4 5]")
}

func TestIdleClaimsRarelyWrite(t *testing.T) {
	q := newQueue(newFixture(t).db, "t")
	q.publish(1, []string{"k"}, 0)
	q.expectDrained(10, "[1]")
	waittest.Until(t, "a claim writes nothing", func() bool {
		q.exec("BEGIN")
		defer q.exec("COMMIT")
		q.expectDrained(10, "[]")
		return value[bool](q.client, "SELECT pg_current_xact_id_if_assigned() IS NULL")
	})
}

func TestConcurrentPublishersAndConsumersKeepKeyOrderThroughAnUpgrade(t *testing.T) {
	const keys, perKey, consumers = 4, 200, 3
	f := emptyFixture(t)
	f.createVersion(1)
	var (
		holders [keys]atomic.Int64 // for each key, the token of the lease that currently holds it
		acked   [keys]atomic.Int64
		total   atomic.Int64
		running sync.WaitGroup
	)
	start := func(name string, work func(queue)) {
		q := newQueue(f.newClient(), "t")
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				q.reporter = t
				work(q)
			})
		})
	}
	for key := range keys {
		start("publisher", func(q queue) {
			for n := 0; n < perKey; {
				q.exec("BEGIN")
				q.publish(key*perKey+n, []string{fmt.Sprint(key), fmt.Sprint(key)}, 0)
				if rand.N(5) == 0 {
					q.exec("ROLLBACK")
					continue
				}
				q.exec("COMMIT")
				n += 2
			}
		})
	}
	consume := func(q queue) {
		all, _ := q.claim(true, 1+rand.N(20), time.Hour)
		var verdicts []verdict
		ackCount := rand.N(2*len(all) + 1)
		for i, l := range all {
			key := l.number / perKey
			if holder := holders[key].Swap(l.token); holder != 0 && holder != l.token {
				q.Fatalf("two claims hold the key %d", key)
			}
			if i >= ackCount {
				verdicts = append(verdicts, verdict{leased: l, action: "r"})
				continue
			}
			if want := int(acked[key].Add(1)) - 1; l.number%perKey != want {
				q.Fatalf("got message %d of the key %d, want %d", l.number%perKey, key, want)
			}
			verdicts = append(verdicts, verdict{leased: l, action: "a"})
			total.Add(1)
		}
		for _, l := range all {
			holders[l.number/perKey].Store(0)
		}
		q.settle(verdicts...)
	}
	var upgrading atomic.Bool
	for range consumers {
		start("consumer", func(q queue) {
			for deadline := time.Now().Add(waittest.Timeout); total.Load() < keys*perKey && !t.Failed(); consume(q) {
				if total.Load() > keys*perKey/10 && !upgrading.Swap(true) {
					q.exec(postgres.MigrationSQL())
				}
				if time.Now().After(deadline) {
					q.Fatalf("got only %d messages", total.Load())
				}
			}
		})
	}
	running.Wait()
	f.expectStored()
	f.db.expectRows("SELECT max(version) FROM migrations", fmt.Sprintf("(%d)", latestVersion))
}

// If 1000 or more messages commit after the group's cursor has passed their IDs, the cursor rewinds to read them.
func TestLargeLateCommitIsDeliveredOnceAndInOrder(t *testing.T) {
	f := newFixture(t)
	for _, late := range []int{999, 1000, 1500} {
		q := newQueue(f.db, fmt.Sprint("t", late))
		slow := newQueue(f.newClient(), q.topic)
		slow.exec("BEGIN; SAVEPOINT s")
		slow.publish(0, slices.Repeat([]string{"k"}, late), 0)
		q.publish(-2, []string{"leased", "acked"}, 0)
		q.claim(true, 1, time.Hour)
		q.expectDrained(10, "[-1]")
		slow.exec("COMMIT")
		q.publish(late, []string{"k"}, 0)
		q.expectDrained(300, fmt.Sprint(upTo(late+1)))
		q.expectRows(fmt.Sprintf("SELECT unread, admitted FROM backlog(%d)", q.group), "(0,1)")
	}
}

func TestReadyMessageIsReachedSoonBehindWaitingOnes(t *testing.T) {
	t.Parallel()
	const waiting, maxClaims = 100_000, 200
	for name, c := range map[string]struct {
		ordered bool
		delay   time.Duration
	}{"delayed": {false, time.Hour}, "delayed, in key order": {true, time.Hour}, "blocked": {true, 0}} {
		t.Run(name, func(t *testing.T) {
			q := newQueue(newFixture(t).db, "t")
			q.publish(0, []string{"slow"}, 0)
			q.claim(c.ordered, 1, time.Hour)
			q.exec(`SELECT store('t', array_fill('1'::bytea, n), array_fill('{}'::text, n), array_fill('slow'::bytea, n),
				array_fill($2::interval, n), '{}', false) FROM (SELECT ARRAY[$1::integer] AS n) size`, waiting, c.delay)
			q.publish(2, []string{"ready"}, 0)
			for range maxClaims {
				if all, more := q.claim(c.ordered, 1, time.Hour); len(all) > 0 && all[0].number == 2 {
					return
				} else if len(all) > 0 || !more {
					t.Fatalf("a claim got %v, and more is %t", all, more)
				}
			}
			t.Errorf("the ready message was not reached in %d claims", maxClaims)
		})
	}
}

func TestMessageBehindARecentLeaseIsReadAgainAndLeasedDirectly(t *testing.T) {
	q := newQueue(newFixture(t).db, "t")
	q.publish(1, []string{"a", "a", "b"}, 0)
	first, _ := q.claim(true, 1, time.Hour)
	q.claim(true, 1, time.Hour)
	q.expectRows("SELECT message_id FROM deliveries ORDER BY 1", "(1) (3)")
	q.expectRows(fmt.Sprintf("SELECT unread, admitted FROM backlog(%d)", q.group), "(1,2)")
	q.settle(acks(first)...)
	q.expectDrained(1, "[2]")
}

func TestStuckKeysDoNotHoldTheCursorBack(t *testing.T) {
	const room, claims = 5, 60
	q := newQueue(newFixture(t).db, "t")
	for i := range claims {
		stuck := fmt.Sprint("stuck ", i/10)
		q.publish(0, []string{"stuck 0", stuck, "", "", "", "", ""}, 0)
	}
	for range claims - 1 {
		q.claim(true, room, time.Hour)
	}
	if lag := value[int](q.client, "SELECT (SELECT max(message_id) FROM deliveries) - last_id FROM cursors"); lag > 20*room {
		t.Errorf("the cursor is %d messages behind the latest lease", lag)
	}
}

func TestPollFindsEveryReasonForAClaim(t *testing.T) {
	f := newFixture(t)
	groups := make(map[string]queue)
	var ids []int32
	for _, name := range []string{"idle", "unread", "due", "late", "restarted", "removed"} {
		groups[name] = newQueue(f.db, name)
		ids = append(ids, groups[name].group)
	}
	slow := newQueue(f.newClient(), "late")
	slow.exec("BEGIN")
	slow.publish(0, []string{""}, 0)
	for _, q := range groups {
		q.publish(1, []string{"k", "k"}, 0)
		q.claim(true, 1, time.Hour)
		q.claim(true, 1, time.Hour)
	}
	slow.exec("COMMIT")
	groups["unread"].publish(0, []string{""}, 0)
	f.db.exec("UPDATE deliveries SET due = now() WHERE group_id = $1 AND due IS NOT NULL", groups["due"].group)
	f.db.exec("UPDATE cursors SET server_start = 'epoch' WHERE group_id = $1", groups["restarted"].group)
	f.db.exec("SELECT remove_group('removed', 'g')")
	f.db.exec("UPDATE cursors SET due_from = now() WHERE group_id <> $1", groups["due"].group) // keep the result independent of how long the test takes
	got := value[[]int32](f.db, "SELECT poll($1)", ids)
	slices.Sort(got)
	if want := ids[1:]; !slices.Equal(got, want) {
		t.Errorf("got the groups %v, want %v", got, want)
	}
}
