// SPDX-License-Identifier: Apache-2.0

package core

import (
	"fmt"
	"strings"
)

// Every enum in this package prints, marshals and parses as the name that the
// documentation uses.

// A WordError reports a string that is not a valid name for an enum.
type WordError struct {
	Kind  string // what was expected, such as "ack mode"
	Text  string
	Words []string // the valid names
}

// Error returns the invalid string and the valid names.
func (e *WordError) Error() string {
	return fmt.Sprintf("read %s %q: use one of %s", e.Kind, e.Text, strings.Join(e.Words, ", "))
}

type enum interface {
	~uint8
	names() (kind string, words []string)
}

func enumName[E enum](e E) string {
	kind, words := e.names()
	if int(e) < len(words) {
		return words[e]
	}
	return fmt.Sprintf("%s(%d)", strings.ReplaceAll(kind, " ", "-"), uint8(e))
}

func marshalEnum[E enum](e E) ([]byte, error) {
	kind, words := e.names()
	if int(e) >= len(words) {
		return nil, &WordError{Kind: kind, Text: enumName(e), Words: words}
	}
	return []byte(words[e]), nil
}

func unmarshalEnum[E enum](e *E, text []byte) error {
	kind, words := (*e).names()
	for i, w := range words {
		if w == string(text) {
			*e = E(i)
			return nil
		}
	}
	return &WordError{Kind: kind, Text: string(text), Words: words}
}
