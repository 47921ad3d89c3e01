// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"encoding/binary"
	"testing"
)

func FuzzScrubOfADamagedPageOnlyWritesZeros(f *testing.F) {
	const size, count = 512, 3
	f.Add([]byte{leafTablePage, 0, 0, 0, 1, 0, 16, 0, 0, 16, 9, 9, 9, 9, 9, 9, 0x84, 0, 1}, uint8(0))
	f.Add([]byte{0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 3, 9}, uint8(2))
	f.Fuzz(func(t *testing.T, data []byte, trunk uint8) {
		file := make([]byte, size*count)
		binary.BigEndian.PutUint32(file[pageCountAt:], count)
		binary.BigEndian.PutUint32(file[firstTrunkAt:], uint32(trunk))
		copy(file[size:], data)
		read := func(n uint32) ([]byte, error) { return bytes.Clone(file[(n-1)*size : n*size]), nil }
		_ = cleanPages(read, []uint32{2, 3}, func(_, n uint32, page []byte) error { // most inputs are corrupt
			for i, old := range must(read(n)) {
				if page[i] != old && page[i] != 0 {
					t.Fatalf("byte %d of page %d: got %d, want %d or 0", i, n, page[i], old)
				}
			}
			return nil
		})
	})
}
