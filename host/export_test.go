// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"os"
)

// RaceEnabled reports whether the race detector is on.
const RaceEnabled = raceEnabled

// RunUntil is like RunUntilSignal, but reads signals from caught.
func (h *Host) RunUntil(ctx context.Context, caught <-chan os.Signal) error {
	return h.runUntil(ctx, caught)
}

// Crash kills the plugin of an endpoint that is up.
func (h *Host) Crash(endpoint string) {
	if r := h.run.Load(); r != nil {
		if g := r.byName[endpoint].supervisor.Current(); g != nil {
			g.Kill()
		}
	}
}

// Generation returns the number of an endpoint's live generation, or 0 if it is down.
func (h *Host) Generation(endpoint string) uint64 {
	if r := h.run.Load(); r != nil {
		if g := r.byName[endpoint].supervisor.Current(); g != nil {
			return g.Generation.Generation()
		}
	}
	return 0
}
