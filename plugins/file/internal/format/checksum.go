// SPDX-License-Identifier: Apache-2.0

package format

// The checksum is CRC-16/CDMA2000, with no reflection and no final XOR.
const (
	// InitialChecksum is the checksum of empty input. Pass it to the first call of
	// [UpdateChecksum] or [UpdateRunning].
	InitialChecksum = 0xffff

	polynomial = 0xc867
	// sliceWidth is the number of bytes that UpdateChecksum processes per step.
	sliceWidth = 16
)

// tables[i][b] is the zero-seeded CRC of the byte b followed by i zero bytes.
var tables = func() *[sliceWidth][256]uint16 {
	var t [sliceWidth][256]uint16
	for b := range 256 {
		crc := uint16(b) << 8
		for range 8 {
			carry := crc&0x8000 != 0
			crc <<= 1
			if carry {
				crc ^= polynomial
			}
		}
		t[0][b] = crc
	}
	for i := 1; i < sliceWidth; i++ {
		for b, crc := range t[i-1] {
			t[i][b] = crc<<8 ^ t[0][crc>>8]
		}
	}
	return &t
}()

// Checksum returns the checksum of a record with payload p.
func Checksum(p []byte) uint16 { return UpdateChecksum(InitialChecksum, p) }

// UpdateChecksum returns the result of adding the bytes of p to crc.
func UpdateChecksum(crc uint16, p []byte) uint16 {
	t := tables
	for len(p) >= sliceWidth {
		// Only the first two bytes depend on the previous step. Looking them up last
		// lets the CPU start the other lookups early.
		rest := t[13][p[2]] ^ t[12][p[3]] ^ t[11][p[4]] ^ t[10][p[5]] ^ t[9][p[6]] ^ t[8][p[7]] ^
			t[7][p[8]] ^ t[6][p[9]] ^ t[5][p[10]] ^ t[4][p[11]] ^ t[3][p[12]] ^ t[2][p[13]] ^ t[1][p[14]] ^ t[0][p[15]]
		crc = rest ^ t[15][p[0]^byte(crc>>8)] ^ t[14][p[1]^byte(crc)]
		p = p[sliceWidth:]
	}
	if len(p) >= sliceWidth/2 {
		rest := t[5][p[2]] ^ t[4][p[3]] ^ t[3][p[4]] ^ t[2][p[5]] ^ t[1][p[6]] ^ t[0][p[7]]
		crc = rest ^ t[7][p[0]^byte(crc>>8)] ^ t[6][p[1]^byte(crc)]
		p = p[sliceWidth/2:]
	}
	for _, b := range p {
		crc = crc<<8 ^ t[0][byte(crc>>8)^b]
	}
	return crc
}

// UpdateRunning adds a record's checksum to its key's running checksum, which is a
// checksum over the checksums of all the key's records. The running checksum starts at
// InitialChecksum.
func UpdateRunning(running, checksum uint16) uint16 {
	return UpdateChecksum(running, []byte{byte(checksum >> 8), byte(checksum)})
}
