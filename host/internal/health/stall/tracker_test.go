// SPDX-License-Identifier: Apache-2.0

package stall_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host/internal/health/stall"
)

func TestReportsAreBounded(t *testing.T) {
	var waits []stall.Wait
	long := strings.Repeat("x\n", 5000)
	for i := range 500 {
		waits = append(waits, stall.Wait{Place: stall.Place{Destination: fmt.Sprint(i, long)}, Reason: long})
	}
	tracker := stall.Tracker{Log: slog.New(slog.DiscardHandler)}
	for range stall.Samples + 1 {
		tracker.Update(waits)
	}
	got := tracker.Stalls()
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
	tracker := stall.Tracker{Log: slog.New(slog.NewTextHandler(&log, nil))}
	for range 2 * stall.Samples {
		slices.Reverse(waits)
		tracker.Update(waits)
	}
	if got := strings.Count(log.String(), "\n"); got != 100 {
		t.Errorf("logged %d lines, want one for each of 100 stalls", got)
	}
}
