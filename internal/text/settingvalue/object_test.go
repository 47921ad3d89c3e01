// SPDX-License-Identifier: Apache-2.0

package settingvalue_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestStringsTakeTheTypeInTheSchema(t *testing.T) {
	schema := pluginapi.SchemaOf[struct {
		Flags     []bool             `json:"flags"`
		Sizes     []int64            `json:"sizes"`
		Durations []core.Duration    `json:"durations"`
		Strings   []string           `json:"strings"`
		Ratios    map[string]float64 `json:"ratios"`
	}]()
	got := settingvalue.Object{
		"flags":     []any{"yes", "Off", "maybe"},
		"sizes":     []any{"010", "10MB", "1.5 KiB", "2Gi", "7B", "10m", "1,5MB", "0.5B", "99999999TB"},
		"durations": []any{"1d", "1.5d30m", "90s", "999999d", "1d1"},
		"strings":   []any{"yes", "10MB", "1d"},
		"ratios":    map[string]any{"a": "0.5", "b": "NaN"},
		"unknown":   "1d",
	}.Convert(schema.JSON())
	want := map[string]any{
		"flags":     []any{true, false, "maybe"},
		"sizes":     []any{int64(10), int64(10_000_000), int64(1536), int64(2 << 30), int64(7), "10m", "1,5MB", "0.5B", "99999999TB"},
		"durations": []any{"24h0m0s", "36h30m0s", "90s", "999999d", "1d1"},
		"strings":   []any{"yes", "10MB", "1d"},
		"ratios":    map[string]any{"a": 0.5, "b": "NaN"},
		"unknown":   "1d",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}
