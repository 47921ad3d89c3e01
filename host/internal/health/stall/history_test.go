// SPDX-License-Identifier: Apache-2.0

package stall_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host/internal/health/stall"
)

func sample(n int, waits []stall.Wait) stall.Sample {
	return stall.Sample{At: time.Unix(0, 0).Add(time.Duration(n) * stall.Interval), Waits: waits}
}

func TestReportsAreBounded(t *testing.T) {
	var waits []stall.Wait
	long := strings.Repeat("x\n", 5000)
	for i := range 500 {
		waits = append(waits, stall.Wait{Place: stall.Place{Destination: fmt.Sprint(i, long)}, Reason: long})
	}
	var history stall.History
	for i := range stall.Samples + 1 {
		history = history.With(sample(i, waits))
	}
	got := history.Stalls()
	if text := got[0].Destination + got[0].Text(); len(got) != 100 || len(text) > 2000 || strings.Contains(text, "\n") {
		t.Errorf("got %d stalls such as %+v, want 100 with short lines", len(got), got[0])
	}
}

func TestReportedStallsStayTheSameWhenThereAreTooMany(t *testing.T) {
	var waits []stall.Wait
	for i := range 500 {
		waits = append(waits, stall.Wait{Place: stall.Place{Destination: fmt.Sprint(i)}})
	}
	var log strings.Builder
	var history stall.History
	for i := range 2 * stall.Samples {
		slices.Reverse(waits)
		next := history.With(sample(i, waits))
		next.LogChanges(slog.New(slog.NewTextHandler(&log, nil)), history)
		history = next
	}
	if got := strings.Count(log.String(), "\n"); got != 100 {
		t.Errorf("logged %d lines, want one for each of 100 stalls", got)
	}
}
