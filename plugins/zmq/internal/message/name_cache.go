// SPDX-License-Identifier: Apache-2.0

package message

import (
	"bytes"

	"github.com/longshore-go/longshore/plugins/internal/intern"
)

// cachedLines is the number of leading header lines whose names are cached by position.
const cachedLines = 8

// nameCache avoids allocating message and header names that repeat.
type nameCache struct {
	intern.Table
	byLine [cachedLines]string // the header name last seen on each line
}

// splitLine splits line i of a header frame into name and value, trying the cached name
// first. It reports false if the line has no colon.
func (n *nameCache) splitLine(i int, line []byte) (name string, value []byte, ok bool) {
	if i < cachedLines {
		name = n.byLine[i]
		if k := len(name); k > 0 && len(line) > k && line[k] == ':' && string(line[:k]) == name {
			return name, trim(line[k+1:]), true
		}
	}
	before, after, ok := bytes.Cut(line, []byte{':'})
	if !ok {
		return "", nil, false
	}
	name = n.Intern(bytes.TrimSpace(before))
	if i < cachedLines && len(name) <= intern.MaxLen {
		n.byLine[i] = name
	}
	return name, trim(after), true
}

// trim removes surrounding whitespace, including the CR of a CRLF. It returns an empty
// slice, not nil, for an empty value.
func trim(value []byte) []byte {
	value = bytes.TrimSpace(value)
	if value == nil {
		return []byte{}
	}
	return value[:len(value):len(value)]
}
