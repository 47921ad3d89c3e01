// SPDX-License-Identifier: Apache-2.0

package host

import "github.com/longshore-go/longshore/internal/process"

// pluginLosses sums the loss counters of an endpoint's plugin, which restart from zero
// with each generation.
type pluginLosses struct {
	generation       uint64
	earlier, current uint64
}

func (l *pluginLosses) total() uint64 { return l.earlier + l.current }

// countLost records a generation's total. The reply to Close can overtake an earlier report.
func (a *attachedEndpoint) countLost(g process.Generation, total uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch l, n := &a.status.losses, g.Generation(); {
	case n > l.generation:
		*l = pluginLosses{generation: n, earlier: l.total(), current: total}
	case n == l.generation:
		l.current = max(l.current, total)
	}
}
