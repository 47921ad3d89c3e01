// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"time"

	"github.com/longshore-go/longshore/pluginapi"
)

// lossLogInterval is the minimum time between an endpoint's log lines about lost
// messages. Drops can be as frequent as publishes.
const lossLogInterval = time.Second

// losses counts the messages that subscribers miss. The owner's mutex guards it. It
// returns log lines, so that the caller can log them after unlocking.
type losses struct {
	counter     *pluginapi.LossCounter
	dropped     uint64
	lost        uint64
	lastDropLog time.Time
	pendingLine lossLine

	lastDisconnectLog   time.Time
	unloggedDisconnects int    // subscribers that disconnected with losses since lastDisconnectLog
	unloggedMissed      uint64 // messages that those subscribers missed and that have not been logged
}

// lossLine is a pending warning about lost messages. The zero value logs nothing.
type lossLine struct {
	text string
	args []any
}

func (l lossLine) log(c Config) {
	if l.text != "" {
		c.Log.With("address", c.Address()).Warn(l.text, l.args...)
	}
}

// The log messages for dropped messages.
const (
	msgQueueFull = "dropping messages for a slow subscriber; raise send_queue and send_queue_bytes to absorb bursts"
	msgTotalFull = "send_total_bytes reached; dropping messages for the slowest subscriber"
)

// recordDrop counts n messages dropped for s, and prepares a log line if one is due.
func (l *losses) recordDrop(s *subscriber, n int, msg string) {
	l.counter.Add(n)
	l.dropped += uint64(n)
	s.dropped += uint64(n)
	s.unloggedDrops += uint64(n)
	now := time.Now()
	if now.Sub(l.lastDropLog) < lossLogInterval {
		return
	}
	l.lastDropLog = now
	l.pendingLine = lossLine{
		text: msg,
		args: []any{"peer", s.peer.Remote, "dropped", s.unloggedDrops, "total", s.dropped},
	}
	s.unloggedDrops = 0
}

func (l *losses) takeLine() lossLine {
	line := l.pendingLine
	l.pendingLine = lossLine{}
	return line
}

// recordDisconnect counts the messages left in the queue of a disconnected subscriber,
// and returns a log line if one is due. Many subscribers may disconnect at once, so
// each line sums up all disconnects since the previous line.
func (l *losses) recordDisconnect(s *subscriber, lost int, cause error) lossLine {
	l.counter.Add(lost)
	l.lost += uint64(lost)
	if s.unloggedDrops == 0 && lost == 0 {
		return lossLine{}
	}
	l.unloggedDisconnects++
	l.unloggedMissed += s.unloggedDrops + uint64(lost)
	now := time.Now()
	if now.Sub(l.lastDisconnectLog) < lossLogInterval {
		return lossLine{}
	}
	line := lossLine{
		text: "subscriber disconnected and missed messages",
		args: []any{
			"peer", s.peer.Remote, "dropped", s.unloggedDrops, "unwritten", lost, "total", s.dropped + uint64(lost),
			"cause", cause, "times", l.unloggedDisconnects, "missed", l.unloggedMissed,
		},
	}
	l.unloggedDisconnects, l.unloggedMissed, l.lastDisconnectLog = 0, 0, now
	return line
}
