// SPDX-License-Identifier: Apache-2.0

package host

import "github.com/longshore-go/longshore/internal/process"

// pluginLosses counts the messages that an endpoint's plugin has discarded, across
// restarts. Each plugin process counts from zero.
type pluginLosses struct {
	generation                 uint64
	earlierTotal, currentTotal uint64
}

func (l *pluginLosses) total() uint64 { return l.earlierTotal + l.currentTotal }

// countLost records how many messages a generation has discarded so far. It keeps the
// highest total, because the reply to Close can arrive before an older report.
func (a *attachedEndpoint) countLost(g process.Generation, total uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch l, n := &a.status.losses, g.Generation(); {
	case n > l.generation:
		*l = pluginLosses{generation: n, earlierTotal: l.total(), currentTotal: total}
	case n == l.generation:
		l.currentTotal = max(l.currentTotal, total)
	}
}
