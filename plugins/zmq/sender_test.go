// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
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

// A message for nobody is never reported as sent, whoever binds, and also when
// the last peer has left.
func TestNobodyIsThere(t *testing.T) {
	for _, pattern := range []string{settings.PatternQueue, settings.PatternFanOut} {
		for _, binding := range []bool{true, false} {
			if pattern == settings.PatternFanOut && binding {
				continue // it publishes to those that are there, which may be none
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
				waittest.Until(t, "the end is seen without a message that is lost", func() bool {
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

// The end of a peer is seen without a message, so none is given to it.
func TestEndsAreSeenWithoutSending(t *testing.T) {
	stays := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	leaves := connect(t, binds(settings.PatternQueue, heldPort(t)), reading("jobs"))
	sender := connect(t, dials(settings.PatternQueue, stays.address(), leaves.address()), pluginapi.Usage{})
	s := stays.subscribe("jobs")
	waittest.Until(t, "both are connected", func() bool { return len(sender.log.Lines("connected to a peer")) == 2 })
	place := leaves.address()
	leaves.end()
	waittest.Until(t, "the end is told", func() bool { return len(sender.log.Lines("WARN", "lost connection", place)) == 1 })
	var want []string
	for i := range 10 {
		sender.mustPublish(servicetest.Message("jobs", fmt.Sprint(i)))
		want = append(want, fmt.Sprint("jobs ", i))
	}
	servicetest.Expect(t, "deliveries", servicetest.Texts(stays.take(s, len(want))), want...)
}

// Dialing goes on beside publishing, at every address and for as long as it takes.
func TestDialsBesidePublishing(t *testing.T) {
	var places []string
	for range 2 {
		places = append(places, heldPort(t))
	}
	sender := connect(t, dials(settings.PatternQueue, places...), pluginapi.Usage{})
	for round := range 2 { // the first dials, the second dials again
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
		waittest.Until(t, "the other address has its share", func() bool {
			sender.mustPublish(servicetest.Message("jobs", "3"))
			return len(got) > 0
		})
		first.end()
		second.end()
		waittest.Until(t, fmt.Sprintf("both ends of round %d are seen", round), func() bool {
			return len(sender.log.Lines("WARN", "lost connection")) == 2*(round+1)
		})
	}
}

// A subscriber that does not read holds nobody up, costs a bounded memory, and
// what it misses is told.
func TestSlowSubscriber(t *testing.T) {
	set := binds(settings.PatternFanOut, anyPort)
	set.SendQueueBytes = 4 << 20
	sender := connect(t, set, pluginapi.Usage{})
	slow := meet(t, sender.address(), zmq4.Sub, "")
	slow.say("\x01jobs")
	waittest.Until(t, "the slow one has subscribed", func() bool { return !sender.publish(servicetest.Message("jobs", ""))[0].Unrouted })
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
		for len(waittest.Receive(t, got)) < len(payload) { // the first, empty ones
		}
	}
	waittest.Until(t, "the drops are logged and counted", func() bool {
		return len(sender.log.Lines("WARN", "slow subscriber", "peer=tcp://"+slow.nc.LocalAddr().String(), "dropped=")) > 0 && sender.lost.Total() > 0
	})
}

// Endpoints that are closed leave nothing running.
func TestEndpointsLeaveNothing(t *testing.T) {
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

// Closing sends what was published.
func TestCloseSendsWhatIsQueued(t *testing.T) {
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

// What is refused at the end was not sent, and nothing was sent twice.
func TestReceiptsTellWhatWasSent(t *testing.T) {
	set := binds(settings.PatternQueue, anyPort)
	set.Linger = core.Duration(50 * time.Millisecond)
	sender := connect(t, set, pluginapi.Usage{})
	p := meet(t, sender.address(), zmq4.Pull, "")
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
	<-done // the system has taken something
	done <- struct{}{}
	sender.end() // the peer has read nothing
	for range n {
		<-done
	}
	came := map[string]int{}
	for {
		_, frames, err := p.hears()
		if err != nil {
			break
		}
		came[frames[2][:3]]++
	}
	refused := 0
	for i, r := range receipts {
		switch {
		case r.Status == pluginapi.ReceiptRefused && came[i] > 0:
			t.Errorf("%s was refused and came", i)
		case came[i] > 1:
			t.Errorf("%s came %d times", i, came[i])
		case r.Status == pluginapi.ReceiptRefused:
			refused++
		}
	}
	if refused == 0 || len(came) == 0 {
		t.Errorf("%d of %d were refused, %d came: nothing is shown", refused, n, len(came))
	}
}

// Of two peers with one identity the first is answered, and the second told of.
func TestOneIdentityTwice(t *testing.T) {
	responder := connect(t, binds(settings.PatternRPC, anyPort), reading("calc"))
	responder.responder("calc", echo)
	first := meet(t, responder.address(), zmq4.Dealer, "same")
	first.say("calc", "", "1")
	first.expect("reply", "correlation-id: ", "calc 1")
	second := meet(t, responder.address(), zmq4.Dealer, "same")
	second.dropped("the second")
	waittest.Until(t, "it is told of", func() bool {
		return len(responder.log.Lines("WARN", fmt.Sprintf("%x", "same"), first.nc.LocalAddr().String(), second.nc.LocalAddr().String())) == 1
	})
	first.say("calc", "", "2")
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
	p := meet(t, reader.address(), zmq4.Push, "")
	reader.end()
	if err := <-received; err == nil {
		t.Error("Receive returns no error")
	}
	p.dropped("behind Close")
}
