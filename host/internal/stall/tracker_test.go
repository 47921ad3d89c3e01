// SPDX-License-Identifier: Apache-2.0

package stall_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host/internal/stall"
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
	if text := got[0].Destination + got[0].Reason; len(got) != 100 || len(text) > 2000 || strings.Contains(text, "\n") {
		t.Errorf("got %d stalls such as %+v, want 100 with short lines", len(got), got[0])
	}
}
