// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"
)

func FuzzDecodeCopy(f *testing.F) {
	whole := appendCopy(nil, &samples()[0].Copy)
	for n := range whole {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeCopy(binary.BigEndian.AppendUint32(bytes.Clone(b), crc32.ChecksumIEEE(b)))
		if err != nil {
			equal(t, err, errDamaged)
			return
		}
		equal(t, must(decodeCopy(appendCopy(nil, &c))), c)
	})
}

func FuzzDecodeLocal(f *testing.F) {
	sample := localSample()
	whole := appendLocal(nil, &sample)
	for n := range whole {
		f.Add(whole[:n])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := decodeLocal(appendChecksum(bytes.Clone(b), 0))
		if err != nil {
			equal(t, err, errDamagedLocal)
			return
		}
		equal(t, must(decodeLocal(appendLocal(nil, &e))), e)
	})
}
