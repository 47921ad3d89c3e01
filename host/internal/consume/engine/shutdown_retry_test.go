// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
)

func TestShutdownWithAHeldRetryThatWouldBeLost(t *testing.T) {
	for name, c := range map[string]struct {
		retains       core.Retention
		took          time.Duration
		retried, lost uint64
	}{
		"published early if the destination keeps it": {core.RetainTransport, 9 * time.Second, 1, 0},
		"not awaited if nobody will read it":          {core.RetainProcess, 0, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindU, returning(later(time.Hour)), func(s *setup) { s.waiting.Messages, s.o.RetryTo.Caps.Retains = 1, c.retains })
				b.waiting.Reserve(b.consumer.executor.Sender, 1)
				b.p.deliver(message("x"))
				synctest.Wait()
				start := time.Now()
				b.stop(withTimeout(t, 10*time.Second))
				if got := b.consumer.Counters(); got.Retried != c.retried || got.Lost != c.lost || time.Since(start) != c.took {
					t.Errorf("%+v after %v", got, time.Since(start))
				}
			})
		})
	}
}

func TestShutdownReportsTheRetryBehindAnUnansweredAck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, returning(later(time.Hour)), func(s *setup) {
			s.plugin = func(p *plugin) { p.mute, p.receipt = true, noReceipt }
		})
		b.p.deliver(message("x"))
		synctest.Wait()
		if _, lost, _ := b.stop(withTimeout(t, time.Second)); len(lost) != 1 || b.consumer.Counters().Lost != 1 {
			t.Errorf("lost %v, counters %+v", lost, b.consumer.Counters())
		}
	})
}
