// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// After the last peer disconnects, a publish is refused instead of confirmed, whichever side binds.
func TestPublishWithoutPeersIsRefused(t *testing.T) {
	for _, pattern := range []string{settings.PatternQueue, settings.PatternFanOut} {
		for _, binding := range []bool{true, false} {
			if pattern == settings.PatternFanOut && binding {
				continue // a bound fan-out confirms a publish even without subscribers
			}
			t.Run(fmt.Sprintf("%s, sender binds %v", pattern, binding), func(t *testing.T) {
				var sender, reader *fixture
				if binding {
					set := binds(pattern, anyPort)
					set.PeerWait = core.Duration(50 * time.Millisecond)
					sender = connect(t, set, pluginapi.Usage{})
					reader = connect(t, dials(pattern, sender.address()), reading("jobs"))
				} else {
					reader = connect(t, binds(pattern, heldPort(t)), reading("jobs"))
					set := dials(pattern, reader.address())
					set.PeerWait = core.Duration(50 * time.Millisecond)
					sender = connect(t, set, pluginapi.Usage{})
				}
				waittest.Until(t, "a message arrives", func() bool {
					r := sender.publish(servicetest.Message("jobs", "1"))[0]
					return r.Status == pluginapi.ReceiptConfirmed && !r.Unrouted
				})
				reader.end()
				waittest.Until(t, "a publish is refused", func() bool {
					return sender.publish(servicetest.Message("jobs", "2"))[0].Status == pluginapi.ReceiptRefused
				})
				r := sender.publish(servicetest.Message("jobs", "3"))[0]
				if r.Status != pluginapi.ReceiptRefused || !r.Fault.Transient || !strings.Contains(r.Fault.Error(), "jobs") {
					t.Errorf("%+v %v", r, r.Fault)
				}
			})
		}
	}
}

// The sender notices a disconnect while idle, so it sends no message to the dead peer.
func TestDisconnectIsNoticedWithoutSending(t *testing.T) {
	stays := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	leaves := connect(t, binds(settings.PatternQueue, heldPort(t)), reading("jobs"))
	sender := connect(t, dials(settings.PatternQueue, stays.address(), leaves.address()), pluginapi.Usage{})
	s := stays.subscribe("jobs")
	waittest.Until(t, "both are connected", func() bool { return len(sender.log.Lines("connected to a peer")) == 2 })
	place := leaves.address()
	leaves.end()
	waittest.Until(t, "the disconnect is logged", func() bool { return len(sender.log.Lines("WARN", "lost connection", place)) == 1 })
	var want []string
	for i := range 10 {
		sender.mustPublish(servicetest.Message("jobs", fmt.Sprint(i)))
		want = append(want, fmt.Sprint("jobs ", i))
	}
	servicetest.Expect(t, "deliveries", servicetest.Texts(stays.take(s, len(want))), want...)
}

// Publish does not block while the endpoint keeps dialing every address in the background.
func TestDialsInTheBackground(t *testing.T) {
	var places []string
	for range 2 {
		places = append(places, heldPort(t))
	}
	sender := connect(t, dials(settings.PatternQueue, places...), pluginapi.Usage{})
	for round := range 2 { // first connect, then reconnect
		receipts := make(chan pluginapi.Receipt, 2)
		sender.conn.Publish(sender.ctx, []pluginapi.Outgoing{servicetest.Message("jobs", "1"), servicetest.Message("jobs", "2")},
			func(_ int, r pluginapi.Receipt) { receipts <- r })
		if n := len(receipts); n > 0 {
			t.Errorf("Publish has waited for %d receipts", n)
		}
		first := connect(t, binds(settings.PatternQueue, places[0]), reading("jobs"))
		servicetest.Expect(t, "deliveries", servicetest.Texts(first.take(first.subscribe("jobs"), 2)), "jobs 1", "jobs 2")
		for range 2 {
			if r := <-receipts; r.Status != pluginapi.ReceiptConfirmed {
				t.Errorf("%+v %v", r, r.Fault)
			}
		}
		second := connect(t, binds(settings.PatternQueue, places[1]), reading("jobs"))
		got := second.deliveries(second.subscribe("jobs"))
		waittest.Until(t, "the second reader receives a message", func() bool {
			sender.mustPublish(servicetest.Message("jobs", "3"))
			return len(got) > 0
		})
		first.end()
		second.end()
		waittest.Until(t, fmt.Sprintf("both disconnects of round %d are logged", round), func() bool {
			return len(sender.log.Lines("WARN", "lost connection")) == 2*(round+1)
		})
	}
}

// A subscriber that never reads does not block other subscribers. Its queue is bounded, and the messages
// dropped for it are logged and counted.
func TestSlowSubscriber(t *testing.T) {
	set := binds(settings.PatternFanOut, anyPort)
	set.SendQueueBytes = 4 << 20
	sender := connect(t, set, pluginapi.Usage{})
	slow := dialPeer(t, sender.address(), zmq4.Sub, "")
	slow.send("\x01jobs")
	waittest.Until(t, "the slow subscriber has subscribed", func() bool { return !sender.publish(servicetest.Message("jobs", ""))[0].Unrouted })
	reader := connect(t, dials(settings.PatternFanOut, sender.address()), reading("jobs"))
	got := reader.deliveries(reader.subscribe("jobs"))
	waittest.Until(t, "the reader has subscribed", func() bool {
		sender.publish(servicetest.Message("jobs", ""))
		return len(got) > 0
	})
	payload := strings.Repeat("x", 256<<10)
	const n = 200
	for range n {
		sender.mustPublish(servicetest.Message("jobs", payload))
		for len(waittest.Receive(t, got)) < len(payload) { // skip the empty messages from the setup
		}
	}
	waittest.Until(t, "the drops are logged and counted", func() bool {
		return len(sender.log.Lines("WARN", "slow subscriber", "peer=tcp://"+slow.nc.LocalAddr().String(), "dropped=")) > 0 && sender.lost.Total() > 0
	})
}

func TestCloseLeaksNoGoroutines(t *testing.T) {
	before := runtime.NumGoroutine()
	for range 5 {
		for _, pattern := range []string{settings.PatternQueue, settings.PatternFanOut, settings.PatternRPC} {
			reader := connect(t, binds(pattern, anyPort), reading("jobs"))
			reader.end()
			sender := connect(t, binds(pattern, anyPort), pluginapi.Usage{})
			sender.end()
		}
	}
	waittest.Until(t, "all goroutines have ended", func() bool { return runtime.NumGoroutine() <= before })
}

func TestCloseSendsQueuedMessages(t *testing.T) {
	for _, pattern := range []string{settings.PatternQueue, settings.PatternFanOut} {
		for network, address := range addresses(t) {
			t.Run(pattern+" over "+network, func(t *testing.T) {
				reader := connect(t, binds(pattern, address), reading("jobs"))
				set := dials(pattern, reader.address())
				set.Linger = core.Duration(servicetest.Timeout)
				sender := connect(t, set, pluginapi.Usage{})
				s := reader.subscribe("jobs")
				const n = 500
				payload := strings.Repeat("x", 8<<10)
				receipts := make(chan pluginapi.Receipt, n)
				for range n {
					sender.conn.Publish(sender.ctx, []pluginapi.Outgoing{servicetest.Message("jobs", payload)}, func(_ int, r pluginapi.Receipt) { receipts <- r })
				}
				ended := make(chan struct{})
				go func() { defer close(ended); sender.end() }()
				reader.take(s, n)
				<-ended
				for range n {
					if r := <-receipts; r.Status != pluginapi.ReceiptConfirmed {
						t.Fatalf("%+v %v", r, r.Fault)
					}
				}
			})
		}
	}
}

// A message that Close refuses never reaches the peer, and no message arrives twice.
func TestMessagesRefusedByCloseAreNeverSent(t *testing.T) {
	set := binds(settings.PatternQueue, anyPort)
	set.Linger = core.Duration(50 * time.Millisecond)
	sender := connect(t, set, pluginapi.Usage{})
	p := dialPeer(t, sender.address(), zmq4.Pull, "")
	const n = 300
	var mu sync.Mutex
	receipts := map[string]pluginapi.Receipt{}
	done := make(chan struct{}, n)
	for i := range n {
		m := servicetest.Message("jobs", fmt.Sprintf("%03d", i)+strings.Repeat("x", 64<<10))
		sender.conn.Publish(sender.ctx, []pluginapi.Outgoing{m}, func(_ int, r pluginapi.Receipt) {
			mu.Lock()
			receipts[fmt.Sprintf("%03d", i)] = r
			mu.Unlock()
			done <- struct{}{}
		})
	}
	<-done // the kernel has accepted at least one message
	done <- struct{}{}
	ctx, cancel := context.WithTimeout(sender.ctx, 300*time.Millisecond)
	defer cancel()
	if _, err := sender.conn.Close(ctx); !errors.Is(err, pluginapi.ErrUnflushed) { // the peer has read nothing
		t.Errorf("Close returned %v, want ErrUnflushed", err)
	}
	for range n {
		<-done
	}
	came := map[string]int{}
	for {
		_, frames, err := p.read()
		if err != nil {
			break
		}
		came[frames[2][:3]]++
	}
	refused := 0
	for i, r := range receipts {
		switch {
		case r.Status == pluginapi.ReceiptRefused && came[i] > 0:
			t.Errorf("%s was refused but arrived", i)
		case came[i] > 1:
			t.Errorf("%s arrived %d times", i, came[i])
		case r.Status == pluginapi.ReceiptRefused:
			refused++
		}
	}
	if refused == 0 || len(came) == 0 {
		t.Errorf("%d of %d were refused and %d arrived, want some of each", refused, n, len(came))
	}
}

// If two peers use the same identity, the first stays connected. The second is disconnected and logged.
func TestDuplicateIdentityIsRejected(t *testing.T) {
	responder := connect(t, binds(settings.PatternRPC, anyPort), reading("calc"))
	responder.respond("calc", echo)
	first := dialPeer(t, responder.address(), zmq4.Dealer, "same")
	first.send("calc", "", "1")
	first.expect("reply", "correlation-id: ", "calc 1")
	second := dialPeer(t, responder.address(), zmq4.Dealer, "same")
	second.expectDisconnect("the second")
	waittest.Until(t, "the duplicate is logged", func() bool {
		return len(responder.log.Lines("WARN", fmt.Sprintf("%x", "same"), first.nc.LocalAddr().String(), second.nc.LocalAddr().String())) == 1
	})
	first.send("calc", "", "2")
	first.expect("reply", "correlation-id: ", "calc 2")
}

func TestCloseEndsReceiveAndConnections(t *testing.T) {
	set := binds(settings.PatternQueue, anyPort)
	set.Linger = core.Duration(time.Millisecond)
	reader := connect(t, set, reading("jobs"))
	s := reader.subscribe("jobs")
	received := make(chan error, 1)
	go func() {
		_, err := s.Receive(t.Context(), servicetest.AmpleRoom)
		received <- err
	}()
	p := dialPeer(t, reader.address(), zmq4.Push, "")
	reader.end()
	if err := <-received; err == nil {
		t.Error("Receive returns no error")
	}
	p.expectDisconnect("after Close")
}
