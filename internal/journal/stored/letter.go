// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"regexp"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journaltype"
)

const (
	// MaxGroups limits the number of error groups of one subscription, because errors can contain free
	// text. Further patterns share the group OtherErrors.
	MaxGroups = 200
	// OtherErrors is the pattern of the group that takes all errors beyond MaxGroups.
	OtherErrors = "(other errors)"
	// editTimeBytes is the length of the time that starts the original column.
	editTimeBytes = 8
	// numbered matches a word that contains a digit.
	numbered = `[\pL_+-]*\d[\pL\w+-]*`
	// status matches an HTTP or exit status. Patterns keep it, because it distinguishes outages from bad messages.
	status = `\b(?:HTTP|status|status code) \d{1,3}\b`
)

var statusPart = regexp.MustCompile(`^` + status)

// variablePart matches a status, an email address, a number, time or ID, or a hash without digits.
var variablePart = regexp.MustCompile(status + `|[\w.+-]+@[\w-]+(?:\.[\w-]+)+|` + numbered + `(?:[.,:]` + numbered + `)*|\b[a-fA-F]{8,}\b`)

// quotedPart matches a string in double quotes, backticks or single quotes. A single quote
// that follows a letter is an apostrophe.
var quotedPart = regexp.MustCompile(`(")(?:[^"\\]|\\.)*"|(\x60)[^\x60]*\x60|(^|[^\pL\pN])(')(?:[^'\\]|\\.|\b'\b)*'\B`)

// Pattern returns an error's text with * for each number, ID or quoted string.
func Pattern(text string) string {
	if strings.ContainsAny(text, "\"'`") { // most errors can skip the slower search
		text = quotedPart.ReplaceAllString(text, "$3$1$2$4*$1$2$4")
	}
	return variablePart.ReplaceAllStringFunc(text, func(part string) string {
		if statusPart.MatchString(part) {
			return part
		}
		return "*"
	})
}

// LetterMessage returns a value for a dead letter's message column.
func LetterMessage(l *dlq.Letter) []byte {
	return AppendCopy(nil, &journaltype.Copy{Message: l.Message, Carry: l.Carry})
}

// LetterOriginal returns a value for a dead letter's original column: the time of the latest
// edit as 8 bytes of Unix nanoseconds, then the original message. It is nil without an original.
// The original is stored separately from the details, which a host rewrites after a failed replay.
func LetterOriginal(l *dlq.Letter) []byte {
	if l.Original == nil {
		return nil
	}
	return AppendCopy(binary.BigEndian.AppendUint64(nil, uint64(Nanos(l.Edited))), &journaltype.Copy{Message: *l.Original})
}

// LetterSize returns the number of bytes that a dead letter adds to a page.
func LetterSize(l *dlq.Letter) int {
	return l.Message.Size() + cmp.Or(l.Original, &core.Message{}).Size()
}

// DecodeLetter fills in as much of l as is intact, from its details, message and original columns.
func DecodeLetter(l *dlq.Letter, details, message, original []byte) error {
	c, err := DecodeCopy(message)
	l.Message, l.Carry = c.Message, c.Carry
	if json.Unmarshal(details, &l.Details) != nil || err != nil {
		return ErrDamagedLetter
	}
	if len(original) > editTimeBytes {
		l.Edited, l.Unreadable = time.Unix(0, int64(binary.BigEndian.Uint64(original))).UTC(), false
		if c, err := DecodeCopy(original[editTimeBytes:]); err == nil { // a damaged original does not prevent a replay
			l.Original = &c.Message
		}
	}
	return nil
}
