// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
)

func TestLargeMessagesStayWithinTheByteWindowWithoutUsingAttempts(t *testing.T) {
	t.Parallel()
	const count, size = 10, 100_000
	large := strings.Repeat("x", size) // compressible, so the stored size is much smaller than the real size
	for name, m := range map[string]pluginapi.Outgoing{"payload": message(large), "header": servicetest.Message("t", "", "h", large)} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			conn := f.connect()
			for range count {
				f.publish(conn, m)
			}
			sub := f.subscribe(conn, options{Group: "g", Lease: longLease})
			for got := 0; got < count; {
				deliveries := sub.receive(pluginapi.Room{Messages: 1000, Bytes: 2*size - 100}).Deliveries
				if leases := value[int](f.db, "SELECT count(lease) FROM deliveries"); leases > 2 {
					t.Fatalf("%d messages are leased, with room for 2", leases)
				}
				for _, d := range deliveries {
					if d.Attempt != 1 {
						t.Errorf("got attempt %d, want 1", d.Attempt)
					}
				}
				sub.ack(deliveries)
				got += len(deliveries)
			}
		})
	}
}

func TestMessagesOfMixedSizesArriveInOrderThroughASmallByteWindow(t *testing.T) {
	t.Parallel()
	const count = 200
	for name, c := range map[string]struct {
		keepOrder bool
		keys      []string
	}{
		"no keys":              {false, []string{""}},
		"keys":                 {false, []string{"a", "b", "c"}},
		"KeepOrder, no keys":   {true, []string{""}},
		"KeepOrder, keys":      {true, []string{"a", "b", "c"}},
		"KeepOrder, some keys": {true, []string{"a", "b", ""}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			random := rand.New(rand.NewPCG(1, 1))
			sizes := []int{10, 10, 500, 5000}
			for n := range count {
				size, key := sizes[random.IntN(len(sizes))], c.keys[random.IntN(len(c.keys))]
				f.db.exec("SELECT publish('t', rpad($1, $2), $3::text)", fmt.Sprintf("%03d", n), size, key)
			}
			sub := f.subscribeWithOrder(f.connect(), options{Group: "g", Lease: longLease}, c.keepOrder)
			latest := make(map[string]string)
			for got := 0; got < count; {
				deliveries := sub.receive(pluginapi.Room{Messages: 50, Bytes: 4000}).Deliveries
				for _, d := range deliveries {
					key := ""
					if c.keepOrder { // with KeepOrder, only messages with the same key must stay in order
						key = d.Message.Headers.Value("partition-key")
					}
					number := string(d.Message.Payload[:3])
					if number <= latest[key] || d.Attempt != 1 {
						t.Fatalf("got attempt %d of message %s after message %s", d.Attempt, number, latest[key])
					}
					latest[key] = number
				}
				sub.ack(deliveries)
				got += len(deliveries)
			}
		})
	}
}

func TestShutdownRefundsTheAttemptsOfUnstartedMessagesOnly(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	f.produce("left", "unstarted")
	sub.Subscription.(pluginapi.Releaser).Release([]any{sub.take(2)[0].Handle})
	sub.Subscription.(pluginapi.Finisher).Finish(t.Context(), nil)
	f.db.expectRows("SELECT attempt, lease FROM deliveries ORDER BY message_id", "(1,) (0,)")
}

func TestDeletedMessageDoesNotComeBackOrBlockOthers(t *testing.T) {
	f := newFixture(t)
	q := newQueue(f.db, "t")
	q.publish(1, []string{"k", "k"}, 0)
	q.claim(true, 1, 0)
	f.db.exec("DELETE FROM messages WHERE payload = '1'")
	sub := f.subscribe(f.connect(), options{Group: "g"})
	sub.ack(sub.expect("2"))
	f.db.expectRows("SELECT (SELECT count(*) FROM deliveries WHERE message_id > 0), admitted FROM cursors", "(0,0)")
}

func TestLeasedMessagesAreFoundAfterTheTableIsRewritten(t *testing.T) {
	q := newQueue(newFixture(t).db, "t")
	q.publish(1, []string{"a", "b", "c"}, 0)
	all, _ := q.claim(true, 3, 0)
	q.settle(acks(all[:1])...)
	q.exec("VACUUM FULL messages")
	q.expectDrained(3, "[2 3]")
	q.expectRows("SELECT count(*) FROM messages", "(0)")
}

func TestLargeBacklogIsEstimated(t *testing.T) {
	f := emptyFixture(t)
	f.db.exec(strings.ReplaceAll(postgres.MigrationSQL(), "max_counted CONSTANT integer := 100000", "max_counted CONSTANT integer := 100"))
	q := newQueue(f.db, "t")
	q.exec("SELECT publish('t', 'x'), publish('other', 'x') FROM generate_series(1, 1000)")
	q.expectRows(fmt.Sprintf("SELECT unread FROM backlog(%d)", q.group), "(1005)")
}

func TestMessagesArriveAfterTheListenerHasFailed(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	f.awaitRows("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'", "(t)")
	f.produce("1")
	sub.expect("1")
}

// countClaimsAndPolls sends later connections through a proxy that counts calls of the SQL functions claim and poll.
func (f *fixture) countClaimsAndPolls() (claims, polls *atomic.Int64) {
	claims, polls = new(atomic.Int64), new(atomic.Int64)
	f.editURL(func(u *url.URL) {
		u.Host = tcpproxy.Start(f.T, u.Host, func(from *bufio.Reader, address string) ([]byte, int, error) {
			packet, kind, err := tcpproxy.Chunks(from, address)
			claims.Add(int64(bytes.Count(packet, []byte(".claim("))))
			polls.Add(int64(bytes.Count(packet, []byte(".poll("))))
			return packet, kind, err
		}).Address()
	})
	return claims, polls
}

func TestIdleSubscriptionsShareOnePoll(t *testing.T) {
	const subscriptions, polls = 20, 20
	f := newFixture(t)
	claimsSeen, pollsSeen := f.countClaimsAndPolls()
	f.settings.PollInterval = core.Duration(10 * time.Millisecond)
	s := servicetest.New(t)
	in := s.Endpoint("in", host.Plugin{InProcess: postgres.New()}, f.settings)
	for i := range subscriptions {
		s.Handle(in.Subscription(fmt.Sprint("t", i), host.Options(options{Group: "g"})), servicetest.Always(nil))
	}
	s.Start()
	waittest.Until(t, "a series of polls needs fewer claims than there are polls", func() bool {
		claimsBefore, pollsBefore := claimsSeen.Load(), pollsSeen.Load()
		s.Eventually("the polls", func() bool { return pollsSeen.Load() >= pollsBefore+polls })
		return claimsSeen.Load()-claimsBefore < polls
	})
	f.db.exec("SELECT publish('t7', 'polled', notify => false)")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "t7 1 polled")
	s.Stop()
}

func TestNotifiedTrickleNeedsAboutOneClaimPerMessage(t *testing.T) {
	const series = 20
	f := newFixture(t)
	claims, _ := f.countClaimsAndPolls()
	f.settings.PollInterval = core.Duration(time.Minute)
	s := f.serve(options{Group: "g"}, servicetest.Always(nil))
	waittest.Until(t, "a series of messages needs fewer than 1.5 claims each", func() bool {
		before := claims.Load()
		for range series {
			f.produce("notified")
			s.AwaitRuns(1) // its ack may wait longer than the reader stays quiet
		}
		return claims.Load()-before < series*3/2
	})
	f.db.exec("SELECT publish('t', 'silent', notify => false)")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "t 1 silent")
}

// Of several concurrent publishers only one sends a notification, so readers must poll for the other topics.
func TestNotificationOfAnyTopicIsFollowedByAPoll(t *testing.T) {
	f := newFixture(t)
	_, polls := f.countClaimsAndPolls()
	f.settings.PollInterval = core.Duration(time.Minute)
	f.serve(options{Group: "g"}, servicetest.Always(nil)).Eventually("several polls", func() bool {
		f.db.exec("SELECT publish('other', '')")
		return polls.Load() >= 10
	})
}
