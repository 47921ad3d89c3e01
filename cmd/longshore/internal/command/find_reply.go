// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"strings"

	"github.com/longshore-go/longshore/internal/text/charset"
	"github.com/longshore-go/longshore/internal/text/term"
)

// defaultAdvice is the fix suggested when a worker times out, unless findReply has a
// better one.
const defaultAdvice = "reply with one line of JSON that has the request's id, and flush it"

// maxCandidates is the number of opening braces at which findReply tries to parse a
// reply in one line.
const maxCandidates = 16

// progressSuffix matches the end of progress output that has no newline, such as "...",
// "50% " or "done". JSON after such output can be a reply. JSON after other text, such
// as "job=" or "INFO - ", is probably quoted in a log message.
var progressSuffix = regexp.MustCompile(`(^[.\s]*|\d% ?|[\pL\d.#*{}\r])$`)

// findReply splits a line of output into the reply to request id and any other output
// before it. If the line has no reply, advice may explain why it was rejected.
//
// A worker may log the ID before its work is done. Such a line must never count as a
// reply, because that would ack the message.
func findReply(id string, line []byte) (other, reply []byte, advice string) {
	line, _ = charset.DecodeMarked(line) // a line that cannot be decoded is unchanged
	last := bytes.LastIndex(line, []byte(`"`+id+`"`))
	for at, tries := 0, 0; at < last && tries < maxCandidates; tries++ {
		brace := bytes.IndexByte(line[at:last], '{')
		if brace < 0 {
			break
		}
		at += brace
		var head struct{ ID, Attempt any }
		d := json.NewDecoder(bytes.NewReader(line[at:]))
		err := d.Decode(&head)
		before, end := line[:at], at+int(d.InputOffset())
		switch {
		case isNestingLimitError(err) && progressSuffix.Match(tail(before)):
			return before, line[at:], ""
		case err != nil:
			advice = "a line with the request's id is not valid JSON: " + term.Escape(err.Error(), maxLineBytes)
			// Continue after the valid part, which may contain objects that are not replies.
			syntax, ok := errors.AsType[*json.SyntaxError](err)
			if !ok {
				return line, nil, advice
			}
			at += max(int(syntax.Offset)-1, 1)
		case head.ID != id || head.Attempt != nil: // another message's ID, or an echo of the request
			at = end
		case len(bytes.TrimSpace(before)) == 0:
			return nil, line[at:end], ""
		case !progressSuffix.Match(tail(before)) || len(bytes.TrimSpace(line[end:])) > 0:
			return line, nil, "a line with the request's id looks like a log message; write all but replies to standard error"
		default:
			return before, line[at:end], ""
		}
	}
	return line, nil, advice
}

func tail(b []byte) []byte { return lastBytes(b, maxLineBytes) }

// isNestingLimitError reports whether err is encoding/json's nesting limit, which has
// no type of its own.
func isNestingLimitError(err error) bool {
	return err != nil && strings.HasSuffix(err.Error(), "exceeded max depth")
}
