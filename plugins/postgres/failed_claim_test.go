// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"bufio"
	"bytes"
	"context"
	"net/url"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	pgtest "github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
)

// These are the kinds of packet that the proxy from proxyClaims recognizes.
const (
	claimReply = iota + 1
	readRequest
	settleRequest
)

// proxyClaims makes later connections go through a proxy, which delays the reply to each query that leases messages.
func (f *fixture) proxyClaims(delay time.Duration) (proxy *tcpproxy.Proxy) {
	classify := func(from *bufio.Reader, address string) ([]byte, int, error) {
		packet, kind, err := tcpproxy.Chunks(from, address)
		switch {
		case bytes.Contains(packet, []byte("locations\x00")): // only the result of the SQL function claim has this column name
			kind = claimReply
			time.Sleep(delay)
		case bytes.Contains(packet, []byte(".read(")):
			kind = readRequest
		case bytes.Contains(packet, []byte(".settle(")):
			kind = settleRequest
		}
		return packet, kind, err
	}
	f.editURL(func(u *url.URL) {
		proxy = tcpproxy.Start(f.T, u.Host, classify)
		u.Host = proxy.Address()
	})
	return proxy
}

func (s subscription) expectFirstAttempts(want ...string) {
	s.t.Helper()
	for _, d := range s.expect(want...) {
		if d.Attempt != 1 {
			s.t.Errorf("got attempt %d of message %s, want 1", d.Attempt, d.Message.Payload)
		}
	}
}

func TestMessagesOfAFailedClaimKeepTheirPlacesAndAttempts(t *testing.T) {
	t.Parallel()
	const lease = 20 * time.Second
	for name, c := range map[string]struct {
		direction tcpproxy.Direction
		kind      int
		delay     time.Duration
	}{
		"the reply is lost": {tcpproxy.ToClient, claimReply, 0},
		"the renewal fails": {tcpproxy.ToServer, settleRequest, lease / 10},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.produce("0", "1", "2", "3", "4")
			newQueue(f.db, "t").claim(true, 1, lease) // another replica leases message 0, which must not be requeued
			proxy := f.proxyClaims(c.delay)
			proxy.CutAt(c.direction, c.kind, 1, tcpproxy.Before)
			f.subscribe(f.connect(), options{Group: "g", Lease: core.Duration(lease)}).expectFirstAttempts("1", "2")
		})
	}
}

func TestFailedRefundOfExcessMessagesIsRepeated(t *testing.T) {
	f := newFixture(t)
	f.produce("fills the window", "2", "3", "4", "5")
	f.proxyClaims(0).CutAt(tcpproxy.ToServer, settleRequest, 1, tcpproxy.Before)
	sub := f.subscribe(f.connect(), options{Group: "g", Lease: longLease})
	sub.receive(pluginapi.Room{Messages: 3, Bytes: 10})
	sub.expectFirstAttempts("2", "3")
}

func TestMessagesClaimedJustBeforeARestartKeepTheirPlacesAndAttempts(t *testing.T) {
	t.Parallel()
	s := pgtest.New(t, "fsync=off")
	f := fixtureAt(t, s.URL("postgres"))
	f.db.exec(postgres.MigrationSQL())
	newQueue(f.db, "t").publish(1, []string{"a", "a", "b", "b"}, 0)
	proxy := f.proxyClaims(0)
	proxy.Record(readRequest)
	proxy.Drop(tcpproxy.ToServer, readRequest, 1)
	sub := f.subscribe(f.connect(), options{Group: "g", Lease: longLease})

	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		_, _ = sub.Receive(ctx, pluginapi.Room{Messages: 2, Bytes: 1 << 20})
	}()
	proxy.AwaitThat("the read is dropped", func() bool { return len(proxy.Recorded()) > 0 })
	cancel()
	<-returned
	s.ShutDown(t)
	s.Start(t)
	sub.expectFirstAttempts("1", "2")
}

func TestShutdownRefundsAFailedClaim(t *testing.T) {
	f := newFixture(t)
	f.produce("fills the window", "2")
	f.proxyClaims(0).CutAt(tcpproxy.ToServer, settleRequest, 1, tcpproxy.Before)
	sub := f.subscribe(f.connect(), options{Group: "g", Lease: longLease})
	sub.receive(pluginapi.Room{Messages: 2, Bytes: 10})
	waittest.Until(t, "a shutdown after the reconnect refunds the second message", func() bool {
		sub.Subscription.(pluginapi.Finisher).Finish(t.Context(), nil)
		return f.db.rows("SELECT attempt, lease FROM deliveries WHERE message_id = 2") == "(0,)"
	})
}
