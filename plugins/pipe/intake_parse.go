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
func (i *intake) parse(raw rawLine) parsedLine {
	if raw.oversize > 0 {
		return i.badLine(raw, fault.Permanent(core.FaultTooLarge, "line of %d bytes skipped: the limit is %d", raw.oversize, i.lines.limit))
	}
	if !i.settings.BinaryInput {
		raw.text = trimBOMAndCR(raw.text)
		if raw.number == 1 && i.lines.eof && bytes.IndexByte(raw.text, '\r') >= 0 {
			i.log.Warn("standard input has CR line endings and is read as one line; convert it with mac2unix")
		}
	}
	position := strconv.AppendUint(nil, raw.number, 10)
	if i.settings.PlainInput {
		if len(raw.text) > MaxMessage {
			return i.badLine(raw, fault.Permanent(core.FaultTooLarge, "line of %d bytes skipped: the limit is %d", len(raw.text), MaxMessage))
		}
		return parsedLine{
			delivery: pluginapi.Delivery{Message: core.Message{Payload: raw.text}, Position: position},
			size:     len(raw.text),
		}
	}
	l, err := parseLine(raw.text)
	if err != nil {
		return i.badLine(raw, fault.Permanent(core.FaultInvalid, "line skipped: %v", err))
	}
	number, subscribed := i.assignSequence(&l)
	if !subscribed {
		i.warnSkipOnce.Do(func() {
			i.log.Warn("skipping lines whose [key] has no subscription; subscribe to it, or set plain_input to read whole lines",
				"key", string(l.key), "line", raw.number)
		})
		return parsedLine{skip: true}
	}
	headers, payload, err := i.decoder.DecodeWithSequence(l.payload, number)
	if err != nil {
		return i.badLine(raw, fault.Permanent(core.FaultTooLarge, "line skipped: %v", err))
	}
	m := core.Message{Name: broadcast, Headers: headers, Payload: payload}
	if l.key != nil {
		m.Name = string(l.key)
	}
	if n := m.Size(); n > MaxMessage {
		return i.badLine(raw, fault.Permanent(core.FaultTooLarge, "line skipped: payload and headers of %d bytes, the limit is %d", n, MaxMessage))
	}
	return parsedLine{
		key:      string(l.key),
		delivery: pluginapi.Delivery{Message: m, Position: position, PublishedAt: l.timestamp},
		size:     m.Size(),
	}
}

func (i *intake) badLine(raw rawLine, f *core.Fault) parsedLine {
	return parsedLine{report: &pluginapi.Report{Fault: f, Position: "line " + strconv.FormatUint(raw.number, 10)}}
}

// assignSequence returns the sequence number for a line. It reports false, without
// using up a number, if no subscription reads the line's key.
func (i *intake) assignSequence(l *line) (uint64, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	key := broadcast
	if l.key != nil {
		if !slices.ContainsFunc(i.subs, func(s *subscription) bool { return s.key == string(l.key) }) {
			return 0, false
		}
		key = string(l.key)
	}
	if l.shard != 0 {
		key += "|" + strconv.FormatUint(l.shard, 10) // count each shard separately; keys cannot contain '|', so this cannot collide
	}
	if l.hasSequence {
		i.sequences.set(key, l.sequence)
		return l.sequence, true
	}
	return i.sequences.next(key), true
}
