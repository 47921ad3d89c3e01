// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

func TestMain(m *testing.M) {
	programtest.HideInstalled()
	leaktest.Main(m)
}

func TestTotalsDetectLossAndDuplicates(t *testing.T) {
	for _, tt := range []struct {
		name   string
		totals totals
		want   error
	}{
		{"balanced", totals{sent: 6, acked: 3, dropped: 2, dead: 1, calls: 13, requeued: 3, local: 1, copies: 2, redelivered: 1}, nil},
		{"lost order", totals{sent: 2, acked: 1, calls: 2}, ErrTotals},
		{"unexplained call", totals{sent: 2, acked: 2, calls: 3}, ErrTotals},
	} {
		if got := tt.totals.check(); !errors.Is(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestAbortStopsWithoutTotals(t *testing.T) {
	dir := t.TempDir()
	if err := programtest.BuildInto(dir, "./plugins/file/longshore-transport-file"); err != nil {
		t.Fatal(err)
	}
	t.Setenv("LONGSHORE_PLUGIN_DIR", dir)
	abort := make(chan struct{})
	close(abort)
	var out strings.Builder
	err := Run(t.Context(), Options{Out: &out, Pace: time.Hour, Abort: abort, Log: slog.New(slog.DiscardHandler)})
	if err == nil || !strings.Contains(err.Error(), "aborted") || strings.Contains(out.String(), "sent =") {
		t.Errorf("got %v and output:\n%s\nwant an abort without totals", err, &out)
	}
}
