// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestAcksPauseOnlyWhileNoMessageWaitsForThem(t *testing.T) {
	ack, nack := change{action: actionAck}, change{action: actionRequeue}
	many, few := slices.Repeat([]change{ack}, minAckBatch), []change{ack}
	for _, c := range []struct {
		name    string
		between func(*settlePacer)
		batch   []change
		want    time.Duration
	}{
		{"a steady load", func(*settlePacer) {}, many, settlePause},
		{"a trickle", func(*settlePacer) {}, few, tricklePause},
		{"a failure in a trickle", func(*settlePacer) {}, []change{ack, nack}, settlePause},
		{"a lone message", func(*settlePacer) { time.Sleep(tricklePause) }, few, 0},
		{"a backlog", func(p *settlePacer) { p.setAwaited(true) }, few, 0},
		{"a burst during the pause", func(p *settlePacer) { time.AfterFunc(time.Millisecond, func() { p.setAwaited(true) }) }, few, time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newSettlePacer()
				p.setAwaited(false)
				p.await(t.Context(), c.batch)()
				c.between(p)
				start := time.Now()
				p.await(t.Context(), c.batch)
				if got := time.Since(start); got != c.want {
					t.Errorf("the second batch waited %v, want %v", got, c.want)
				}
			})
		})
	}
}
