// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"crypto/sha256"
	"encoding/binary"
)

// digest hashes a list of strings. It is a stored format.
func digest(parts ...string) []byte {
	var b []byte
	for _, p := range parts {
		b = append(binary.AppendUvarint(b, uint64(len(p))), p...)
	}
	sum := sha256.Sum256(b)
	return sum[:]
}

// hash stands in for names in an index, whose entries are limited to about 2,700 bytes. It is
// never negative.
func hash(parts ...string) int64 { return int64(binary.BigEndian.Uint64(digest(parts...)) >> 1) }
