// SPDX-License-Identifier: Apache-2.0

// Package intern avoids allocating short strings that repeat, such as header names.
package intern

// MaxLen is the length in bytes of the longest string that is cached.
const MaxLen = 64

// tableSize limits the cached strings, so that untrusted input cannot fill memory.
const tableSize = 64

// Table is a fixed-size string cache. The zero value is empty. It is not safe for
// concurrent use.
type Table struct {
	slots [tableSize]string
}

// Intern returns b as a string, without allocating if the string is cached.
func (t *Table) Intern(b []byte) string {
	if len(b) == 0 {
		return ""
	}
	if len(b) > MaxLen {
		return string(b)
	}
	entry := &t.slots[slot(b)]
	if *entry != string(b) {
		*entry = string(b)
	}
	return *entry
}

// slot hashes b to an index in the table.
func slot(b []byte) uint32 {
	h := uint32(len(b))
	h = h*31 + uint32(b[0])
	h = h*31 + uint32(b[len(b)/2])
	h = h*31 + uint32(b[len(b)-1])
	return h % tableSize
}
