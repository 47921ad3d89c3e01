// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/internal/fate"
)

// endsAfter is how long a problem must be absent before its end is logged, so that a flapping
// problem is logged only once.
const endsAfter = time.Minute

// Log logs when the problems of one replica begin and end. The zero value is ready to use.
type Log struct{ open map[logKey]*logged }

// logKey identifies a problem in the log. Unlike identity, it omits the cause and the destination,
// which can change with every sample and can come from a message.
type logKey struct {
	kind  Kind
	place core.Destination
}

// logged is a problem whose end has not been logged yet.
type logged struct {
	since, lastSeen time.Time
	critical        bool
}

// Update logs the changes since the previous call. Call it after each sample.
func (l *Log) Update(log *slog.Logger, result *Result) {
	if l.open == nil {
		l.open = make(map[logKey]*logged)
	}
	for _, f := range result.Causes {
		key := f.logKey()
		switch p := l.open[key]; {
		case p == nil:
			l.open[key] = &logged{since: f.Since, critical: f.critical()}
			f.log(log, "problem has begun")
		case f.critical() && !p.critical:
			p.critical = true
			f.log(log, "problem has become critical")
		}
	}

	// Check all findings, not only the causes: a problem that another problem now explains has not ended.
	now := time.Now()
	for _, f := range result.findings {
		if p := l.open[f.logKey()]; p != nil {
			p.lastSeen = now
		}
	}
	for key, p := range l.open {
		if now.Sub(p.lastSeen) >= endsAfter {
			delete(l.open, key)
			attrs := append(key.attrs(p.critical), "duration", p.lastSeen.Sub(p.since).Round(time.Second))
			lograte.Log(log, slog.LevelInfo, fate.LogProblem, "problem has ended", attrs...)
		}
	}
}

func (f *Finding) logKey() logKey {
	if f.Kind == DeadLetters { // ignore the subscription, which is empty once two of them have dead letters
		return logKey{kind: f.Kind}
	}
	return logKey{f.Kind, f.place()}
}

// log logs f without its error and impact, which can quote a message or its ID.
func (f *Finding) log(log *slog.Logger, text string) {
	headline := kindOf(f.Kind).describe(f).headline
	if f.Kind == Destination { // the usual headline names the destination, which can come from a message
		headline = "A destination does not accept messages"
	}
	level := slog.LevelWarn
	if f.Kind == Discarded && !f.critical() { // a handler may drop on purpose, and other drops have their own warnings
		level = slog.LevelInfo
	}
	attrs := append(f.logKey().attrs(f.critical()), "headline", headline)
	lograte.Log(log, level, fate.LogProblem, text, attrs...)
}

func (k logKey) attrs(critical bool) []any {
	attrs := []any{"kind", string(k.kind), "severity", Severity(critical)}
	if k.place.Endpoint != "" {
		attrs = append(attrs, "endpoint", k.place.Endpoint)
	}
	if k.place.Name != "" {
		attrs = append(attrs, "subscription", k.place.Name)
	}
	return attrs
}
