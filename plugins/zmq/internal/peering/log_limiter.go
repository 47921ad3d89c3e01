// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"log/slog"

	"github.com/longshore-go/longshore/internal/base/loglimit"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// logLimiters has one limiter for each kind of log line that remote peers can trigger.
type logLimiters struct {
	accept, tooMany, handshake, dropped, timedOut loglimit.Limiter
}

func (l *logLimiters) all() [5]*loglimit.Limiter {
	return [...]*loglimit.Limiter{&l.accept, &l.tooMany, &l.handshake, &l.dropped, &l.timedOut}
}

// logLimited runs the write callback now if the limiter allows it. Otherwise the watcher goroutine runs it later.
func (p *Peering) logLimited(l *loglimit.Limiter, write func(times int)) {
	if l.Hold(slog.LevelWarn, write) > 0 {
		monitor.Signal(p.wake)
		return
	}
	write(1)
}
