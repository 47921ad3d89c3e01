// SPDX-License-Identifier: Apache-2.0

// Package streamkey validates stream keys, the topic names of stream files and pipes.
// The rules are those of the SeaStreamer library, whose formats these transports use.
package streamkey

// MaxLen is the maximum length of a key, in bytes.
const MaxLen = 249

// Fix is the advice for an invalid key.
const Fix = "use 1 to 249 letters, digits, dots, underscores and hyphens"

// Valid reports whether k is a stream key: 1 to MaxLen letters, digits, dots,
// underscores and hyphens.
func Valid[T string | []byte](k T) bool {
	return len(k) > 0 && len(k) <= MaxLen && ValidChars(k)
}

// ValidChars reports whether every byte of k is allowed in a key. It does not check the
// length, so k may be part of a key.
func ValidChars[T string | []byte](k T) bool {
	for i := range len(k) {
		if !allowed[k[i]] {
			return false
		}
	}
	return true
}

// allowed is the set of bytes that a key may contain.
var allowed = func() (set [256]bool) {
	for c := range set {
		set[c] = 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-'
	}
	return set
}()
