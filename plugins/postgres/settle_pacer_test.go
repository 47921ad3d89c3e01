// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAcksPauseOnlyWhileNoMessageWaitsForThem(t *testing.T) {
	for _, c := range []struct {
		name    string
		between func(*settlePacer)
		want    time.Duration
	}{
		{"a steady load", func(*settlePacer) {}, settlePause},
		{"a light load", func(*settlePacer) { time.Sleep(settlePause) }, 0},
		{"a backlog", func(p *settlePacer) { p.setAwaited(true) }, 0},
		{"a burst during the pause", func(p *settlePacer) { time.AfterFunc(time.Millisecond, func() { p.setAwaited(true) }) }, time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newSettlePacer()
				p.setAwaited(false)
				p.await(t.Context())()
				c.between(p)
				start := time.Now()
				p.await(t.Context())
				if got := time.Since(start); got != c.want {
					t.Errorf("the second batch waited %v, want %v", got, c.want)
				}
			})
		})
	}
}
