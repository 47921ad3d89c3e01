// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// parsedLine is the result of parsing an input line. It holds a delivery or an error
// report, or marks the line as skipped.
type parsedLine struct {
	number   uint64
	key      string // empty if the line goes to every subscription
	delivery pluginapi.Delivery
	size     int
	report   *pluginapi.Report // set instead of delivery for a bad line
	skip     bool              // no subscription reads the key
}

// parse converts an input line to a delivery, or to an error report.
func (sr *stdinReader) parse(raw rawLine) parsedLine {
	if raw.oversize > 0 {
		return sr.badLine(raw, fault.Permanent(core.FaultTooLarge, "line of %d bytes skipped: the limit is %d", raw.oversize, sr.lines.limit))
	}
	if !sr.settings.BinaryInput {
		raw.text = trimBOMAndCR(raw.text)
		if raw.number == 1 && sr.lines.eof && bytes.IndexByte(raw.text, '\r') >= 0 {
			sr.log.Warn("standard input has CR line endings and is read as one line; convert it with mac2unix")
		}
	}
	position := strconv.AppendUint(nil, raw.number, 10)
	if sr.settings.PlainInput {
		if len(raw.text) > MaxMessage {
			return sr.badLine(raw, fault.Permanent(core.FaultTooLarge, "line of %d bytes skipped: the limit is %d", len(raw.text), MaxMessage))
		}
		return parsedLine{
			delivery: pluginapi.Delivery{Message: core.Message{Payload: raw.text}, Position: position},
			size:     len(raw.text),
		}
	}
	l, err := parseLine(raw.text)
	if err != nil {
		return sr.badLine(raw, fault.Permanent(core.FaultInvalid, "line skipped: %v", err))
	}
	number, subscribed := sr.assignSequence(&l)
	if !subscribed {
		sr.warnSkipOnce.Do(func() {
			sr.log.Warn("skipping lines whose [key] has no subscription; subscribe to it, or set plain_input to read whole lines",
				"key", string(l.key), "line", raw.number)
		})
		return parsedLine{skip: true}
	}
	headers, payload, err := sr.decoder.DecodeWithSequence(l.payload, number)
	if err != nil {
		return sr.badLine(raw, fault.Permanent(core.FaultTooLarge, "line skipped: %v", err))
	}
	m := core.Message{Name: broadcast, Headers: headers, Payload: payload}
	if l.key != nil {
		m.Name = string(l.key)
	}
	if n := m.Size(); n > MaxMessage {
		return sr.badLine(raw, fault.Permanent(core.FaultTooLarge, "line skipped: payload and headers of %d bytes, the limit is %d", n, MaxMessage))
	}
	return parsedLine{
		key:      string(l.key),
		delivery: pluginapi.Delivery{Message: m, Position: position, PublishedAt: l.timestamp},
		size:     m.Size(),
	}
}

func (sr *stdinReader) badLine(raw rawLine, f *core.Fault) parsedLine {
	return parsedLine{report: &pluginapi.Report{Fault: f, Position: "line " + strconv.FormatUint(raw.number, 10)}}
}

// assignSequence returns the sequence number for a line. It reports false, without
// using up a number, if no subscription reads the line's key.
func (sr *stdinReader) assignSequence(l *line) (uint64, bool) {
	sr.mu.Lock()
	defer sr.mu.Unlock()
	key := broadcast
	if l.key != nil {
		if !slices.ContainsFunc(sr.subs, func(s *subscription) bool { return s.key == string(l.key) }) {
			return 0, false
		}
		key = string(l.key)
	}
	if l.shard != 0 {
		key += "|" + strconv.FormatUint(l.shard, 10) // count each shard separately; keys cannot contain '|', so this cannot collide
	}
	if l.hasSequence {
		sr.sequences.set(key, l.sequence)
		return l.sequence, true
	}
	return sr.sequences.next(key), true
}
