// SPDX-License-Identifier: Apache-2.0

package memlimit

import (
	"math"
	"testing"
)

func TestChoose(t *testing.T) {
	both := Environment{Container: 500, PerProcess: 100}
	for name, c := range map[string]struct {
		env     Environment
		setting *int64
		want    int64
	}{
		"no limits":                   {},
		"setting comes first":         {both, new(int64(700)), 700},
		"setting turns it off":        {both, new(int64(0)), 0},
		"container comes next":        {both, nil, 500},
		"GOMEMLIMIT for each process": {Environment{PerProcess: 100}, nil, 300},
		"GOMEMLIMIT is off":           {Environment{PerProcess: math.MaxInt64}, nil, 0},
	} {
		if got := Choose(WithEnvironment(t.Context(), c.env), c.setting, 2).Total; got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestMessagesGetMoreOfTheBudgetIfGoLimitsTheGarbage(t *testing.T) {
	for name, c := range map[string]struct {
		container, perProcess int64 // in MiB
		plugins               int
		want                  int64 // in MiB
	}{
		"only a container":                   {256, 0, 1, 14},
		"only GOMEMLIMIT":                    {0, 110, 1, 26},
		"both":                               {256, 110, 1, 27},
		"GOMEMLIMIT is the container's size": {256, 256, 1, 14},
		"GOMEMLIMIT leaves out a plugin":     {256, 110, 2, 13},
		"small GOMEMLIMIT":                   {256, 32, 1, 14},
		"all messages must fit in the host":  {0, 110, 3, 27},
		"tiny container":                     {48, 20, 1, 2},
	} {
		ctx := WithEnvironment(t.Context(), Environment{Container: c.container * mebibyte, PerProcess: c.perProcess * mebibyte})
		if got := Choose(ctx, nil, c.plugins).Messages(); got != c.want*mebibyte {
			t.Errorf("%s: got %d bytes, want %d MiB", name, got, c.want)
		}
	}
}

func TestGoLimit(t *testing.T) {
	for name, c := range map[string]struct {
		total    int64
		variable string
		want     int64
	}{
		"no budget":         {0, "", 0},
		"equal parts":       {200 * mebibyte, "", 85 * mebibyte},
		"tiny budget":       {1, "", minGoLimit},
		"GOMEMLIMIT is set": {200 * mebibyte, "off", 0},
	} {
		t.Setenv(Variable, c.variable)
		if got := (Budget{Total: c.total, Processes: 2}).GoLimit(); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
