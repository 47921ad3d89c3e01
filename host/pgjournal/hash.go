// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"crypto/sha256"
	"encoding/binary"
)

// digest hashes a list of strings. Its results are stored in the database, so the
// algorithm must not change.
func digest(parts ...string) []byte {
	var b []byte
	for _, p := range parts {
		b = append(binary.AppendUvarint(b, uint64(len(p))), p...)
	}
	sum := sha256.Sum256(b)
	return sum[:]
}

// hash returns a non-negative 63-bit hash of the names. Indexes use it instead of the
// names, because an index entry is limited to about 2,700 bytes.
func hash(parts ...string) int64 { return int64(binary.BigEndian.Uint64(digest(parts...)) >> 1) }
