// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/plugins/internal/streamkey"
)

// line is a parsed input line. Its slices point into the input.
type line struct {
	timestamp   time.Time // zero if the line has none
	key         []byte    // nil if the line goes to every subscription
	sequence    uint64
	hasSequence bool
	shard       uint64
	payload     []byte
}

// timeLayout is the format of timestamps: UTC, in whole seconds. Input may add a
// fraction.
const timeLayout = "2006-01-02T15:04:05"

// lineError reports a field in a line's brackets that cannot be parsed.
type lineError struct{ part string }

// Error implements error.
func (e *lineError) Error() string {
	return fmt.Sprintf("%s in the brackets is not a time, stream key, sequence or shard; "+
		"put a key before the payload, as in \"[orders] ...\", or set plain_input", quote(e.part))
}

// parseLine parses a line, without its newline, of the form "[time | key | sequence |
// shard] payload". Each field is optional, but a sequence needs a key and a shard needs
// a sequence. Whitespace before the payload is dropped. A line that does not start with
// "[...]" is all payload.
func parseLine(b []byte) (line, error) {
	head, payload, ok := cutBrackets(b)
	if !ok {
		return line{payload: b}, nil
	}
	l := line{payload: bytes.TrimLeftFunc(payload, unicode.IsSpace)}
	const (
		atTime = iota
		atKey
		atSequence
		atShard
		atEnd
	)
	at := atTime
	for more := true; more; {
		var part []byte
		part, head, more = bytes.Cut(head, []byte{'|'})
		part = bytes.TrimSpace(part)
		switch {
		case at == atTime && l.parseTime(part):
			at = atKey
		case at <= atKey && streamkey.Valid(part):
			l.key, at = part, atSequence
		case at == atSequence && parseNumber(part, &l.sequence):
			l.hasSequence, at = true, atShard
		case at == atShard && parseNumber(part, &l.shard):
			at = atEnd
		default:
			return line{}, &lineError{part: string(part)}
		}
	}
	return l, nil
}

// cutBrackets splits "[head]payload". The head must not be empty.
func cutBrackets(b []byte) (head, payload []byte, ok bool) {
	if len(b) == 0 || b[0] != '[' {
		return nil, nil, false
	}
	end := bytes.IndexByte(b, ']')
	if end < 2 {
		return nil, nil, false
	}
	return b[1:end], b[end+1:], true
}

func (l *line) parseTime(part []byte) bool {
	const whole = len(timeLayout)
	if len(part) < whole || part[4] != '-' || part[10] != 'T' {
		return false
	}
	if fraction := part[whole:]; len(fraction) > 0 {
		if fraction[0] != '.' || len(fraction) < 2 || len(fraction) > 10 || !allDigits(fraction[1:]) {
			return false
		}
	}
	t, err := time.Parse(timeLayout, string(part))
	l.timestamp = t
	return err == nil
}

// parseNumber parses an unsigned number. For compatibility with the RustStream
// framework, one leading plus sign and leading zeros are allowed.
func parseNumber(part []byte, into *uint64) bool {
	if len(part) > 1 && part[0] == '+' {
		part = part[1:]
	}
	if len(part) == 0 || !allDigits(part) {
		return false
	}
	n, err := strconv.ParseUint(string(part), 10, 64)
	*into = n
	return err == nil
}

func allDigits(b []byte) bool {
	for _, c := range b {
		if c < '0' || c > '9' {
			return false
		}
	}
	return true
}

// quote quotes untrusted text for an error message, truncating it if it is long.
func quote(s string) string {
	const maxLen = 60
	if len(s) > maxLen {
		cut := maxLen
		for cut > 0 && !utf8.RuneStart(s[cut]) {
			cut--
		}
		return strings.TrimSuffix(strconv.Quote(s[:cut]), `"`) + `..."`
	}
	return strconv.Quote(s)
}
