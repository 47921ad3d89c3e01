// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// A plugin that keeps delivering but never reads verdicts is disconnected, so that verdicts cannot pile up.
func TestPluginThatReadsNoVerdictsIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 16
		deaf := make(chan struct{})
		b := newFixture(t, kindA, acks, func(s *setup) {
			s.o.Window = frame.Credit{Messages: window, Bytes: 1 << 20}
			s.plugin = func(p *plugin) { p.deaf = deaf }
		})
		delivered := 0
		for range 100 * window {
			b.p.mu.Lock()
			clear(b.p.owed) // pretend that the messages were settled, to free their credit
			b.p.mu.Unlock()
			b.p.deliver(message("x"))
			synctest.Wait()
			b.mu.Lock()
			broken := len(b.broken)
			b.mu.Unlock()
			if broken > 0 {
				break
			}
			delivered++
		}
		close(deaf)
		if most := 3 * stream.MaxBacklog * window; delivered > most {
			t.Errorf("the host accepted %d deliveries while no verdict was read, want at most %d", delivered, most)
		}
		if delivered < stream.MaxBacklog*window {
			t.Errorf("disconnected after only %d deliveries, which would also hit a slow plugin", delivered)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.broken) != 1 {
			t.Fatalf("broken %v", b.broken)
		}
	})
}

// Voids free credit, so a plugin may deliver several windows before it reads a verdict.
func TestPluginThatReadsVerdictsLateStaysConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 16
		deaf := make(chan struct{})
		b := newFixture(t, kindA, acks, func(s *setup) {
			s.o.Window = frame.Credit{Messages: window, Bytes: 1 << 20}
			s.plugin = func(p *plugin) { p.deaf = deaf }
		})
		for range 3 {
			for range window {
				b.p.deliver(message("x"))
				synctest.Wait()
			}
			b.p.void(&transportpb.Void{All: true, Returns: true})
			synctest.Wait()
		}
		for range window {
			b.p.deliver(message("x"))
			synctest.Wait()
		}
		close(deaf)
		synctest.Wait()
		b.p.deliver(message("x"))
		synctest.Wait()
		if c := b.consumer.Counters(); c.Received != 4*window+1 || c.InWork != 0 {
			t.Errorf("counters %+v", c)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.broken) > 0 {
			t.Errorf("broken %v", b.broken)
		}
	})
}
