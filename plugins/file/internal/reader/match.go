// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"strings"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// Match selects the keys that a cursor delivers.
type Match struct {
	text   string
	prefix bool // true if m.text is a key prefix, stored without the "*"
}

// Pattern parses a subscription name: a key, a prefix followed by "*", or "*" alone. A
// "*" elsewhere is literal and matches no valid key.
//
// Prefix patterns exclude the reserved key [format.PrimeKey]. Cursors never deliver
// records with the key [format.EndKey].
func Pattern(name string) Match {
	if p, ok := strings.CutSuffix(name, "*"); ok {
		return Match{text: p, prefix: true}
	}
	return Match{text: name}
}

// Exact reports whether the match is one key.
func (m Match) Exact() bool { return !m.prefix }

// String returns the name that was passed to Pattern.
func (m Match) String() string {
	if m.prefix {
		return m.text + "*"
	}
	return m.text
}

// Has reports whether key matches.
func (m Match) Has(key string) bool {
	if !m.prefix {
		return key == m.text
	}
	return strings.HasPrefix(key, m.text) && key != format.PrimeKey
}
