// SPDX-License-Identifier: Apache-2.0

package envelope

import "github.com/longshore-go/longshore/plugins/internal/intern"

// cachedLines is the number of leading header lines whose names are cached by position.
const cachedLines = 8

// nameCache avoids allocating header names that repeat.
type nameCache struct {
	intern.Table
	byLine [cachedLines]string // the name last seen on each line
}

// remember interns b and caches it as the name on line i.
func (n *nameCache) remember(i int, b []byte) string {
	name := n.Intern(b)
	if i < cachedLines && len(b) <= intern.MaxLen {
		n.byLine[i] = name
	}
	return name
}

// cutCached reports whether line starts with the name cached for line i. If so, it
// returns the name and the bytes after "name: ".
func (n *nameCache) cutCached(i int, line []byte) (name string, rest []byte, ok bool) {
	if i >= cachedLines {
		return "", nil, false
	}
	name = n.byLine[i]
	k := len(name)
	if len(line) < k+2 || line[k] != ':' || line[k+1] != ' ' || string(line[:k]) != name {
		return "", nil, false
	}
	return name, line[k+2:], true
}
