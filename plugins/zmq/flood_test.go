// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// floodWindow limits the messages that wait for a receipt, as a host does.
const floodWindow = 1024

// flood publishes numbered messages without a pause and keeps their receipts.
type flood struct {
	done chan struct{}

	mu       sync.Mutex
	receipts []pluginapi.ReceiptStatus
	waiting  int
	stopped  bool
	room     sync.Cond
}

func (b *fixture) flood() *flood {
	f := &flood{done: make(chan struct{})}
	f.room.L = &f.mu
	go f.run(b)
	b.t.Cleanup(func() { b.end(); <-f.done })
	return f
}

// numbered returns the payload of message i.
func numbered(i int) string { return strconv.Itoa(i) + " " + strings.Repeat("x", 200) }

func (f *flood) run(b *fixture) {
	defer close(f.done)
	for i := 0; ; i++ {
		f.mu.Lock()
		for f.waiting >= floodWindow && !f.stopped {
			f.room.Wait()
		}
		if f.stopped || b.ctx.Err() != nil {
			f.mu.Unlock()
			return
		}
		f.waiting++
		f.receipts = append(f.receipts, 0)
		f.mu.Unlock()
		b.conn.Publish(b.ctx, []pluginapi.Outgoing{servicetest.Message("jobs", numbered(i))}, func(_ int, r pluginapi.Receipt) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.receipts[i] = r.Status
			f.waiting--
			f.room.Signal()
		})
	}
}

// end stops publishing, even if the window is full and nobody reads.
func (f *flood) end() {
	f.mu.Lock()
	f.stopped = true
	f.room.Signal()
	f.mu.Unlock()
	<-f.done
}

// count returns the number of receipts with status s.
func (f *flood) count(s pluginapi.ReceiptStatus) (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.receipts {
		if r == s {
			n++
		}
	}
	return n
}

// handled is the set of message numbers that the readers have received.
type handled map[int]bool

// receive receives and records n messages.
func (h handled) receive(b *fixture, s pluginapi.Subscription, n int) {
	b.t.Helper()
	for _, d := range b.take(s, n) {
		h.add(b, &d.Message)
	}
}

func (h handled) add(b *fixture, m *core.Message) {
	b.t.Helper()
	number, _, _ := strings.Cut(string(m.Payload), " ")
	i, err := strconv.Atoi(number)
	if err != nil || h[i] {
		b.t.Fatalf("message %q came twice: %v, %v", number, h[i], err)
	}
	h[i] = true
}

// receiveUnless receives one message. If it has the given payload, the result is false. Otherwise it is recorded.
func (h handled) receiveUnless(b *fixture, s pluginapi.Subscription, last string) bool {
	b.t.Helper()
	m := &b.take(s, 1)[0].Message
	if string(m.Payload) == last {
		return false
	}
	h.add(b, m)
	return true
}

var lostRead = regexp.MustCompile(`messages are lost.* read=(\d+)`)

// reportedLost adds up the lost messages that a reader has logged.
func reportedLost(t testing.TB, log fmt.Stringer) (n int) {
	t.Helper()
	for _, m := range lostRead.FindAllStringSubmatch(log.String(), -1) {
		i, err := strconv.Atoi(m[1])
		if err != nil {
			t.Fatal(err)
		}
		n += i
	}
	if strings.Contains(log.String(), "cut_off") {
		t.Errorf("a sender had to be cut off: %s", log)
	}
	return n
}

// Readers shut down one after another during a flood, in different ways. Every confirmed message is
// either handled exactly once or logged as lost.
func TestShutdownDuringFloodAccountsForEveryMessage(t *testing.T) {
	for _, network := range networks() {
		t.Run(network+"/reader dials", func(t *testing.T) { t.Parallel(); stopInFlood(t, network, false, 6) })
		// Fewer shutdowns here, because the sender's reconnect delay grows each time.
		t.Run(network+"/reader binds", func(t *testing.T) { t.Parallel(); stopInFlood(t, network, true, 4) })
	}
}

// floodAddress returns an address that can be bound repeatedly.
func floodAddress(t *testing.T, network string) string {
	if network == "ipc" {
		return "ipc://" + filepath.Join(tempdir.Short(t), "s.sock")
	}
	return heldPort(t)
}

// floodReader returns reader settings with a long linger, so that a slow sender is not cut off at shutdown.
func floodReader(address string, binding bool) settings.Settings {
	set := dials(settings.PatternQueue, address)
	if binding {
		set = binds(settings.PatternQueue, address)
	}
	set.Linger = core.Duration(servicetest.Timeout / 3)
	return set
}

func stopInFlood(t *testing.T, network string, binding bool, stops int) {
	address := floodAddress(t, network)
	var sender *fixture
	if !binding {
		sender = connect(t, binds(settings.PatternQueue, address), pluginapi.Usage{})
		address = sender.address()
	}
	open := func() *fixture { return connect(t, floodReader(address, binding), reading("jobs")) }
	reader := open()
	if binding {
		address = reader.address()
		sender = connect(t, dials(settings.PatternQueue, address), pluginapi.Usage{})
	}
	f := sender.flood()
	had, lost := handled{}, 0
	for i := range stops {
		s := reader.subscribe("jobs")
		had.receive(reader, s, 100+500*i)
		if i%2 == 0 {
			s.(pluginapi.IntakeStopper).StopIntake()
		}
		if i%3 == 0 { // keep the endpoint and reopen only the subscription
			if err := s.Close(reader.ctx); err != nil {
				t.Fatal(err)
			}
			continue
		}
		reader.end()
		lost += reportedLost(t, reader.log)
		reader = open()
	}
	f.end()
	last := reader.subscribe("jobs")
	sent := len(f.receipts) - f.count(pluginapi.ReceiptRefused) - f.count(pluginapi.ReceiptUnknown)
	for lost += reportedLost(t, reader.log); len(had)+lost < sent; {
		had.receive(reader, last, 1)
	}
	waittest.Until(t, "every message has a receipt", func() bool { return f.count(0) == 0 })
	reader.expectNothing(last)
	confirmed, unknown, refused := f.count(pluginapi.ReceiptConfirmed), f.count(pluginapi.ReceiptUnknown), f.count(pluginapi.ReceiptRefused)
	t.Logf("%d confirmed = %d handled + %d logged as lost; %d unknown, %d refused", confirmed, len(had), lost, unknown, refused)
	if len(had)+lost != confirmed || refused > 0 || unknown > 0 {
		t.Errorf("%d confirmed, of which %d were handled and %d logged as lost; %d unknown, %d refused", confirmed, len(had), lost, unknown, refused)
	}
	for i := range had {
		if r := f.receipts[i]; r != pluginapi.ReceiptConfirmed {
			t.Errorf("message %d was handled, and its receipt is %v", i, r)
		}
	}
}
