// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// creditOf returns the latest credit that the host has granted.
func creditOf(p *plugin) frame.Credit {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.credit
}

func TestPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var handled, changed atomic.Int32
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			handled.Add(1)
			time.Sleep(time.Second)
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		}, func(s *setup) {
			s.o.Paused = true
			s.o.Changed = func() { changed.Add(1) }
		}, fixedWindow)
		if c := creditOf(b.p); c != (frame.Credit{}) || !b.consumer.State().Paused {
			t.Errorf("paused from the beginning: credit %+v", c)
		}
		b.consumer.Resume()
		synctest.Wait()
		if c := creditOf(b.p); c.Messages != creditMessages || b.consumer.State().Paused {
			t.Errorf("credit %+v after Resume", c)
		}
		b.p.deliver(message("1"), message("2"), message("3"))
		synctest.Wait()
		since := b.consumer.State().Since
		time.Sleep(time.Millisecond)
		before := changed.Load()
		b.consumer.Pause()
		b.consumer.Pause()
		synctest.Wait()
		if changed.Load() != before+1 || !b.consumer.State().Since.After(since) {
			t.Errorf("got %d Changed calls for one pause, want 1", changed.Load()-before)
		}
		if c := creditOf(b.p); c != (frame.Credit{}) {
			t.Errorf("credit %+v of a paused consumer", c)
		}
		b.p.deliver(message("under way")) // sent before the plugin saw the pause
		time.Sleep(time.Hour)
		synctest.Wait()
		if n := handled.Load(); n != 1 {
			t.Errorf("%d handled, want the one that was running", n)
		}
		if c := b.consumer.Counters(); c.Acked != 1 || c.InWork != 3 {
			t.Errorf("counters %+v", c)
		}
		if len(b.broken) > 0 {
			t.Errorf("broken %v", b.broken)
		}
		b.consumer.Resume()
		time.Sleep(time.Minute)
		if c := b.consumer.Counters(); c.Acked != 4 {
			t.Errorf("counters %+v", c)
		}
	})
}

// A pause survives a plugin restart. The queued messages of the crashed plugin become stale.
func TestPauseSurvivesAPluginCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, acks, fixedWindow)
		b.consumer.Pause()
		b.p.deliver(message("1"), message("2"))
		synctest.Wait()
		b.crash()
		synctest.Wait()
		if c := b.consumer.Counters(); c.Stale != 2 || c.InWork != 0 {
			t.Errorf("counters %+v", c)
		}
		b.attach(newPlugin())
		synctest.Wait()
		if c := creditOf(b.p); c != (frame.Credit{}) {
			t.Errorf("credit %+v", c)
		}
		b.consumer.Resume()
		synctest.Wait()
		b.p.deliver(message("1"))
		synctest.Wait()
		if c := b.consumer.Counters(); c.Acked != 1 {
			t.Errorf("counters %+v", c)
		}
	})
}

// Shutdown returns a paused consumer's queued messages. If the source cannot redeliver, it handles them.
func TestShutdownWhilePaused(t *testing.T) {
	for name, caps := range map[string]core.Capabilities{"goes back": kindA, "would be lost": kindU} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var handled atomic.Int32
				b := newFixture(t, caps, func(*settlement.Delivery) settlement.HandlerResult {
					handled.Add(1)
					return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
				}, fixedWindow)
				b.consumer.Pause()
				b.p.deliver(message("1"), message("2"))
				synctest.Wait()
				left, _, _ := b.stop(t.Context())
				want := int32(0)
				if caps.Unsettled == core.UnsettledLost {
					want = 2
				}
				if handled.Load() != want || !left.Empty() {
					t.Errorf("%d handled, want %d; left %+v", handled.Load(), want, left)
				}
			})
		})
	}
}
