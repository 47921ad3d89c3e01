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
	line        lossLine

	lastGoneLog time.Time
	gone        int    // subscribers that disconnected with losses since lastGoneLog
	missed      uint64 // their losses that have not been logged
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

// drop counts n messages dropped for s, and prepares a log line if one is due.
func (l *losses) drop(s *subscriber, n int, msg string) {
	l.counter.Add(n)
	l.dropped += uint64(n)
	s.dropped += uint64(n)
	s.unlogged += uint64(n)
	now := time.Now()
	if now.Sub(l.lastDropLog) < lossLogInterval {
		return
	}
	l.lastDropLog = now
	l.line = lossLine{
		text: msg,
		args: []any{"peer", s.peer.Remote, "dropped", s.unlogged, "total", s.dropped},
	}
	s.unlogged = 0
}

func (l *losses) takeLine() lossLine {
	line := l.line
	l.line = lossLine{}
	return line
}

// disconnected counts the messages left in the queue of a disconnected subscriber. Many
// subscribers may disconnect at once, so one log line covers all since the previous
// line.
func (l *losses) disconnected(s *subscriber, lost int, cause error) lossLine {
	l.counter.Add(lost)
	l.lost += uint64(lost)
	if s.unlogged == 0 && lost == 0 {
		return lossLine{}
	}
	l.gone++
	l.missed += s.unlogged + uint64(lost)
	now := time.Now()
	if now.Sub(l.lastGoneLog) < lossLogInterval {
		return lossLine{}
	}
	line := lossLine{
		text: "subscriber disconnected and missed messages",
		args: []any{
			"peer", s.peer.Remote, "dropped", s.unlogged, "unwritten", lost, "total", s.dropped + uint64(lost),
			"cause", cause, "times", l.gone, "missed", l.missed,
		},
	}
	l.gone, l.missed, l.lastGoneLog = 0, 0, now
	return line
}
