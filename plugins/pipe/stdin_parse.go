// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// parsedLine is an input line as a delivery, which may be undecodable.
type parsedLine struct {
	number   uint64
	key      string // empty if the line has no key that a subscription reads
	delivery pluginapi.Delivery
	size     int
}

// parse converts an input line to a delivery. If no handler can get the line, the delivery is
// undecodable, so that the host's rules decide whether to keep it.
func (sr *stdinReader) parse(raw rawLine) parsedLine {
	if !sr.settings.BinaryInput {
		raw.text = trimBOMAndCR(raw.text)
		if raw.number == 1 && sr.lines.eof && bytes.IndexByte(raw.text, '\r') >= 0 {
			sr.log.Warn("standard input has CR line endings and is read as one line; convert it with mac2unix")
		}
	}
	p := parsedLine{number: raw.number}
	d := &p.delivery
	d.Position = strconv.AppendUint(nil, raw.number, 10)
	switch {
	case raw.oversize > 0:
		d.Undecodable = tooLarge(raw.oversize)
	case raw.unterminated && sr.readInDrain: // the signal has probably killed the writer in the middle of this line
		d.Message.Payload = raw.text
		d.Undecodable = fault.Permanent(core.FaultInvalid,
			"the input ended without a newline during shutdown, so the line may be cut off; check it, and send it again")
	case sr.text.isDamaged(raw.text):
		d.Message.Payload = raw.text
		d.Undecodable = fault.Permanent(core.FaultInvalid, "it is not valid UTF-16, and has U+FFFD in place of the invalid bytes; send UTF-8")
	case sr.settings.PlainInput:
		d.Message.Payload = raw.text
	default:
		d.Undecodable = sr.decode(raw.text, &p)
		if d.Undecodable != nil {
			d.Message = core.Message{Payload: raw.text}
		}
	}
	if n := d.Message.Size(); n > MaxMessage {
		d.Message, d.Undecodable = core.Message{}, tooLarge(int64(n))
	}
	if d.Undecodable != nil { // the host's log does not show the position
		d.Undecodable.Message = fmt.Sprintf("line %d: %s", raw.number, d.Undecodable.Message)
	}
	p.size = d.Message.Size()
	return p
}

// decode fills in p from a line in the default format, or returns why the line is undecodable.
func (sr *stdinReader) decode(text []byte, p *parsedLine) *core.Fault {
	l, err := parseLine(text)
	if err != nil {
		return fault.Permanent(core.FaultInvalid, "%v", err)
	}
	number, subscribed := sr.assignSequence(&l)
	if !subscribed {
		return fault.Permanent(core.FaultInvalid,
			"no subscription reads the key %s; subscribe to it, or set plain_input to read whole lines", quote(string(l.key)))
	}
	p.key = string(l.key)
	headers, payload, err := sr.decoder.DecodeWithSequence(l.payload, number)
	if err != nil {
		return fault.Permanent(core.FaultTooLarge, "%v; send fewer, or set plain_input to read whole lines", err)
	}
	p.delivery.Message = core.Message{Name: cmp.Or(p.key, broadcast), Headers: headers, Payload: payload}
	p.delivery.PublishedAt = l.timestamp
	return nil
}

// tooLarge returns the fault of a line that does not fit into a message, and so not into a dead letter.
func tooLarge(size int64) *core.Fault {
	return fault.Permanent(core.FaultTooLarge,
		"its %d bytes are over the limit of %d, and are not kept; send shorter lines", size, MaxMessage)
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
