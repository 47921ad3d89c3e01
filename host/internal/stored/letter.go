// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"encoding/json"
	"regexp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
)

const (
	// MaxGroups bounds the groups of one subscription, for errors that contain free text.
	// Further patterns share the group OtherErrors.
	MaxGroups = 200
	// OtherErrors is the pattern of the group that takes all errors beyond MaxGroups.
	OtherErrors = "(other errors)"
	// numbered is a word that contains a digit.
	numbered = `[\pL_+-]*\d[\pL\w+-]*`
	// status is an HTTP or exit status. It tells an outage from a bad message, so it is kept.
	status = `\b(?:HTTP|status|status code) \d{1,3}\b`
)

var statusPart = regexp.MustCompile(`^` + status)

// variablePart matches a status, an email address, a number, time or ID, or a hash without digits.
var variablePart = regexp.MustCompile(status + `|[\w.+-]+@[\w-]+(?:\.[\w-]+)+|` + numbered + `(?:[.,:]` + numbered + `)*|\b[a-fA-F]{8,}\b`)

// Pattern returns an error's text with * for each number or ID.
func Pattern(text string) string {
	return variablePart.ReplaceAllStringFunc(text, func(part string) string {
		if statusPart.MatchString(part) {
			return part
		}
		return "*"
	})
}

// LetterMessage returns a value for a dead letter's message column.
func LetterMessage(l *dlq.Letter) []byte {
	return AppendCopy(nil, &host.Copy{Message: l.Message, Carry: l.Carry})
}

// DecodeLetter fills in as much of l as is intact, from its details and message columns.
func DecodeLetter(l *dlq.Letter, details, message []byte) error {
	c, err := DecodeCopy(message)
	l.Message, l.Carry = c.Message, c.Carry
	if json.Unmarshal(details, &l.Details) != nil || err != nil {
		return ErrDamagedLetter
	}
	return nil
}
