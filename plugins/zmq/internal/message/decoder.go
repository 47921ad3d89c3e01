// SPDX-License-Identifier: Apache-2.0

package message

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/headerpool"
)

// A Decoder converts frames to messages. Payloads and header values point into the
// frames, and header lists come from the Memory given to Use. The zero value is ready
// to use. A Decoder is not safe for concurrent use.
type Decoder struct {
	Framing Framing
	Name    string // the name to give messages that have no name frame

	headerLists headerpool.Allocator
	names       nameCache
}

// Memory is reusable storage for a Decoder's header lists.
type Memory = headerpool.Memory

// Use makes the decoder store later header lists in m, overwriting its contents. Lists
// stored in m earlier must no longer be in use. If m is nil, each list is allocated
// separately.
func (d *Decoder) Use(m *Memory) { d.headerLists.Use(m) }

// Decode decodes one or more frames into m. In the default framing, they are name,
// headers and payload. Two frames are read as name and payload. Headers keep their case,
// order and repeats, and the list has capacity for one more.
//
// Decode returns a fault for any other number of frames, a header line without a colon,
// or a name or header frame that is not UTF-8. m's payload then holds all the frames.
// A name longer than MaxName or too many headers is a fault too, and m has only the last
// frame. After any fault, m has no headers.
func (d *Decoder) Decode(frames [][]byte, m *core.Message) *core.Fault {
	return d.decode(nil, frames, m)
}

// DecodeWith is like Decode, but puts the given header first in the list, and drops received headers
// with the same name. m gets that header even if DecodeWith returns a fault.
func (d *Decoder) DecodeWith(extra core.Header, frames [][]byte, m *core.Message) *core.Fault {
	return d.decode(&extra, frames, m)
}

func (d *Decoder) decode(extra *core.Header, frames [][]byte, m *core.Message) *core.Fault {
	*m = core.Message{Payload: []byte{}}
	if d.Framing.Plain() {
		m.Headers = d.headersWithOnly(extra)
		return d.decodePlain(frames, m)
	}
	var block []byte
	switch len(frames) {
	case 2:
		m.Payload = frames[1]
	case 3:
		block, m.Payload = frames[1], frames[2]
	default:
		m.Name = d.Name
		return d.misframed(extra, frames, m, fmt.Sprintf("unexpected frame count %d", len(frames)))
	}
	if reason, code := checkName(frames[0]); reason != "" {
		m.Name = strings.ToValidUTF8(string(frames[0][:min(len(frames[0]), truncatedNameLen)]), string(utf8.RuneError))
		if code == core.FaultTooLarge {
			return d.tooLarge(extra, m, reason)
		}
		return d.misframed(extra, frames, m, reason)
	}
	m.Name = d.names.Intern(frames[0])
	if len(block) == 0 {
		m.Headers = d.headersWithOnly(extra)
		return nil
	}
	return d.parseHeaders(extra, frames, m)
}

// misframed returns the fault for frames that do not fit the default framing. It puts them all in m's
// payload, so that the dead letter keeps them. A single frame stays as it is, so that it can be replayed.
func (d *Decoder) misframed(extra *core.Header, frames [][]byte, m *core.Message, reason string) *core.Fault {
	m.Headers = d.headersWithOnly(extra)
	if len(frames) == 1 {
		m.Payload = frames[0]
	} else {
		m.Payload = formatFrames(frames)
	}
	return undecodable(m, reason+"; "+FramingFix)
}

// tooLarge returns the fault for a name or header frame that exceeds a limit.
func (d *Decoder) tooLarge(extra *core.Header, m *core.Message, reason string) *core.Fault {
	m.Headers = d.headersWithOnly(extra)
	f := undecodable(m, reason)
	f.Code = core.FaultTooLarge
	return f
}

// truncatedNameLen is the number of bytes kept from an invalid name.
const truncatedNameLen = 256

// checkName returns why name is invalid, or "" if it is valid.
func checkName(name []byte) (reason string, code core.FaultCode) {
	switch {
	case len(name) > MaxName:
		return fmt.Sprintf("the name frame has %d bytes, the limit is %d", len(name), MaxName), core.FaultTooLarge
	case !utf8.Valid(name):
		return "the name frame is not UTF-8", core.FaultInvalid
	}
	return "", 0
}

// parseHeaders parses the second of three frames into m's headers.
func (d *Decoder) parseHeaders(extra *core.Header, frames [][]byte, m *core.Message) *core.Fault {
	block := frames[1]
	if !utf8.Valid(block) {
		return d.misframed(extra, frames, m, "the header frame is not UTF-8")
	}
	count, reason := countHeaders(block)
	if reason != "" {
		return d.tooLarge(extra, m, reason)
	}
	capacity := count + 1
	if extra != nil {
		capacity++
	}
	headers := d.headerLists.Reserve(capacity)
	if extra != nil {
		headers = append(headers, *extra)
	}
	for number := 1; len(block) > 0; number++ {
		line, rest := cutLine(block)
		block = rest
		name, value, ok := d.names.splitLine(number-1, line)
		if !ok {
			if len(bytes.TrimSpace(line)) == 0 {
				continue
			}
			return d.misframed(extra, frames, m, fmt.Sprintf("line %d of the header frame, %.60q, has no colon", number, line))
		}
		if extra == nil || !strings.EqualFold(name, extra.Name) {
			headers = append(headers, core.Header{Name: name, Value: value})
		}
	}
	m.Headers = d.headerLists.Commit(headers)
	return nil
}

// maxLines limits the lines in a header frame, including blank ones. Skipping 64 MiB of
// blank lines would take seconds.
const maxLines = 2 * MaxHeaders

// countHeaders returns an upper bound on the headers in block, or the reason why it
// exceeds a limit.
func countHeaders(block []byte) (count int, reason string) {
	count = bytes.Count(block, []byte{'\n'}) + 1
	if count <= cachedLines {
		return count, ""
	}
	lines := count
	count = min(lines, bytes.Count(block, []byte{':'}))
	switch {
	case count > MaxHeaders:
		return 0, fmt.Sprintf("%d headers, the limit is %d", count, MaxHeaders)
	case lines > maxLines:
		return 0, fmt.Sprintf("a header frame of %d lines, the limit is %d", lines, maxLines)
	}
	return count, ""
}

// headersWithOnly returns a list that contains only the given header, or an empty list
// if it is nil.
func (d *Decoder) headersWithOnly(extra *core.Header) core.Headers {
	if extra == nil {
		return d.headerLists.Commit(d.headerLists.Reserve(1))
	}
	return d.headerLists.Commit(append(d.headerLists.Reserve(2), *extra))
}

func undecodable(m *core.Message, reason string) *core.Fault {
	return &core.Fault{Code: core.FaultInvalid, Message: fmt.Sprintf("read a message named %.200q: %s", m.Name, reason)}
}

func cutLine(b []byte) (line, rest []byte) {
	if i := bytes.IndexByte(b, '\n'); i >= 0 {
		return b[:i], b[i+1:]
	}
	return b, nil
}
