// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
)

// The first 64 plugin reports are logged, and then one record a second with a count. Warnings never hide an
// error, and the counts add up to the number of reports.
func TestReportsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, acks)
		n := 0
		for range 30 { // three seconds
			for range 50 {
				n++
				code := core.FaultInvalid
				if n == 700 {
					code = core.FaultUnavailable
				}
				b.p.respond(report(code, fmt.Sprint("line ", n)))
			}
			synctest.Wait()
			time.Sleep(99 * time.Millisecond)
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		lines := b.logs.lines("L-STREAM")
		if len(lines) != stream.ReportBurst+3 {
			t.Fatalf("%d lines", len(lines))
		}
		sum, errors := 0, 0
		for _, line := range lines {
			if since, ok := line["since"].(float64); ok {
				sum += int(since)
			} else {
				sum++
			}
			if line["level"] == "ERROR" {
				errors++
				if line["position"] != "line 700" {
					t.Errorf("line %v", line)
				}
			}
			if line["plugin"] != "fake" || line["subscription"] != "jobs" {
				t.Errorf("line %v", line)
			}
		}
		if sum != n || errors != 1 {
			t.Errorf("the lines stand for %d reports of %d, %d errors", sum, n, errors)
		}
		if c := b.consumer.Counters(); c.Reports != uint64(n) {
			t.Errorf("counters %+v", c)
		}
		b.p.respond(report(core.FaultInvalid, "line 9"))
		synctest.Wait()
		if got := b.logs.lines("L-STREAM"); len(got) != len(lines)+1 || got[len(lines)]["position"] != "line 9" {
			t.Errorf("after a quiet second %v", got[len(lines):])
		}
	})
}
