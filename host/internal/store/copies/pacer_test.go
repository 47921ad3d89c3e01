// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// reader is the subscription to the destination "back". It is busy unless idle is set.
type reader struct {
	idle   atomic.Bool
	passed atomic.Uint64
	queued func()
}

func (*reader) Name() string { return "reader" }

func (r *reader) Poll() (bool, uint64) { return r.idle.Load(), r.passed.Swap(0) }

func (r *reader) RedeemQueued() {
	if r.queued != nil {
		r.queued()
	}
}

// backlog stores n retries for a destination, and sleeps until they are due.
func (p *process) backlog(to string, n int) {
	for i := range n {
		r := record(fmt.Sprint(to, i), time.Second)
		r.Out.Message.Name, r.Out.Purpose = to, uint8(transportpb.Purpose_PURPOSE_RETRY)
		p.save(r)
	}
	time.Sleep(time.Second)
}

func (w *world) sent() (n int) {
	w.do(func() { n = len(w.published) })
	return n
}

// receive delivers the i-th published message to a subscription.
func (p *process) receive(i int, subscription string) *Ticket {
	p.world.mu.Lock()
	m := p.published[i]
	p.world.mu.Unlock()
	token, _ := m.Headers.Get(core.JournalHeader)
	return p.Redeem(token, core.Destination{Endpoint: "up", Name: m.Name}, subscription)
}

func (p *process) handle(i int) {
	synctest.Wait()
	p.Return(p.receive(i, "reader"), true)
}

func TestWindowFollowsTheHandler(t *testing.T) {
	for name, tt := range map[string]struct {
		to          string
		each        time.Duration
		least, most int // bounds on the peak queue length at the broker
	}{
		"fast":           {"back", 0, maxWindow, maxWindow},
		"20 ms":          {"back", 20 * time.Millisecond, minWindow, 24},
		"slow":           {"back", time.Second, minWindow, minWindow + 1},
		"20 ms loopback": {"loop", 20 * time.Millisecond, minWindow, 24},
	} {
		t.Run(name, func(t *testing.T) {
			withProcess(t, func(t *testing.T, p *process) {
				const n = 600
				p.backlog(tt.to, n)
				longest := 0
				for i := range n {
					longest = max(longest, p.sent()-i)
					ticket := p.receive(i, "reader")
					time.Sleep(tt.each)
					p.Return(ticket, true)
				}
				p.expect(t, 0, n)
				if longest < tt.least || longest > tt.most {
					t.Errorf("up to %d copies waited at the broker, want %d to %d", longest, tt.least, tt.most)
				}
				if p.Busy() || len(p.pacer.lanes)+len(p.pacer.tickets) > 0 {
					t.Errorf("at the end: busy %t, lanes %v", p.Busy(), p.pacer.lanes)
				}
			})
		})
	}
}

func TestRowStaysUntilItsOwnReaderSettlesTheCopy(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		p.backlog("back", 1)
		p.expect(t, 1, 1)
		if p.receive(0, "another") != nil {
			t.Fatal("another subscription got the ticket")
		}
		p.Return(p.receive(0, "reader"), false)
		p.Restarted("up") // the session is persistent, so the broker itself redelivers the copy
		time.Sleep(time.Hour)
		p.expect(t, 1, 1)
		p.handle(0)
		p.expect(t, 0, 1)
	})
}

func TestMissingCopyIsPublishedAgain(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile func(*process)
		published int
	}{
		"not behind a slow or paused handler": {func(*process) { time.Sleep(time.Hour) }, 1},
		"not before 5 s of idleness":          {func(p *process) { p.reader.idle.Store(true); time.Sleep(5*time.Second - 1) }, 1},
		"after 5 s of idleness":               {func(p *process) { p.reader.idle.Store(true); time.Sleep(5 * time.Second) }, 2},
		"not behind a full queue":             {func(p *process) { p.reader.passed.Store(4095); time.Sleep(time.Hour) }, 1},
		"once a full queue has passed it":     {func(p *process) { p.reader.passed.Store(4096); time.Sleep(time.Hour) }, 2},
		"not while it waits behind its key": {func(p *process) {
			p.reader.queued = func() { p.receive(0, "reader") }
			p.reader.passed.Store(1 << 20)
			time.Sleep(time.Hour)
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withProcess(t, func(t *testing.T, p *process) {
				p.backlog("back", 1)
				time.Sleep(watchInterval)
				synctest.Wait()
				tt.meanwhile(p)
				p.expect(t, 1, tt.published)
				p.handle(0) // handling the first copy removes the row, even after a republish
				p.expect(t, 0, tt.published)
			})
		})
	}
}

// A copy may never come back: an MQTT broker confirms an expired copy without delivering it.
func TestCopiesThatNeverReturnAreGivenUp(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		p.reader.idle.Store(true)
		p.backlog("back", 500)
		time.Sleep(time.Minute)
		p.expect(t, 0, 500*maxPublishes)
	})
}

func TestCopyThatAFullQueueDropsIsNotGivenUp(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		p.backlog("back", 1)
		for i := range 2 * maxPublishes {
			time.Sleep(time.Second)
			p.expect(t, 1, i+1)
			p.reader.passed.Store(maxPassed << i)
			time.Sleep(time.Second)
		}
	})
}

func TestCopyAtTheBrokerOutlivesARestart(t *testing.T) {
	for name, tt := range map[string]struct {
		end       func(*process)
		published int
	}{
		"a shutdown publishes no duplicate": {(*process).shutDown, 1},
		"a crash publishes it again":        {(*process).crash, 2},
	} {
		t.Run(name, func(t *testing.T) {
			withProcess(t, func(t *testing.T, p *process) {
				p.backlog("back", 1)
				p.expect(t, 1, 1)
				tt.end(p)
				p = p.start(t)
				time.Sleep(time.Hour)
				p.expect(t, 1, tt.published)
				p.handle(tt.published - 1)
				p.expect(t, 0, tt.published)
			})
		})
	}
}

func TestCopyLostDuringAShutdownIsPublishedAgain(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		p.backlog("back", 1)
		p.expect(t, 1, 1)
		p.shutDown()
		p = p.start(t)
		p.reader.idle.Store(true)
		time.Sleep(maxIdle + watchInterval)
		p.expect(t, 1, 2)
	})
}

func TestPausedReaderDoesNotHoldUpOtherDestinations(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		const n = 3 * claimMessages
		p.backlog("back", n)
		p.backlog("file", 1)
		time.Sleep(5 * time.Second)
		p.expect(t, n, minWindow+1)
	})
}

func TestRateIsLimitedOnlyWhereCopiesCanBeDropped(t *testing.T) {
	const n = 1000
	for to, want := range map[string][2]int{"elsewhere": {50, 550}, "file": {n, n}} {
		t.Run(to, func(t *testing.T) {
			withProcess(t, func(t *testing.T, p *process) {
				p.backlog(to, n)
				p.expect(t, n-want[0], want[0])
				time.Sleep(time.Second)
				p.expect(t, n-want[1], want[1])
				time.Sleep(time.Second)
				p.expect(t, 0, n)
			})
		})
	}
}
