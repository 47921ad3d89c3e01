// SPDX-License-Identifier: Apache-2.0

package format

import "bytes"

// EndLen is the length of an end mark, the record that ends a stream.
const EndLen = RecordOverhead + len(EndKey) + len(EndPayload)

// AppendEnd appends an end mark, the record that ends a stream.
func AppendEnd(dst []byte, time int64) []byte {
	return AppendRecord(dst, Head{Key: EndKey, Time: time}, []byte(EndPayload))
}

// IsEnd reports whether the record is an end mark, which ends the stream.
func (r *Record) IsEnd() bool {
	return string(r.Key) == EndKey && string(r.Payload) == EndPayload
}

// IsEndRemnant reports whether b, the last bytes of a file, is the leftover end of a
// partly overwritten end mark. RustStream writes the next record over an end mark
// without truncating the file, so a shorter record leaves such a remnant.
func IsEndRemnant(b []byte) bool {
	if len(b) == 0 || len(b) >= EndLen {
		return false
	}
	// Any timestamp is valid, so copy the timestamp bytes from b before comparing.
	const timeEnd = EndLen - TailLen - len(EndPayload) - 4
	mark := AppendEnd(make([]byte, 0, EndLen), 0)
	cut := EndLen - len(b)
	if cut < timeEnd {
		n := min(8, timeEnd-cut)
		copy(mark[timeEnd-n:timeEnd], b[timeEnd-n-cut:])
	}
	return bytes.Equal(mark[cut:], b)
}

// MatchBeaconRemnant reports whether b could be what remains of a [Beacon] whose start
// was overwritten. Such a remnant consists of part of a [Marker], then complete markers
// of shard 0, then the delimiter. It also returns the number of complete markers. If
// that is 0, the match can easily be accidental.
func MatchBeaconRemnant(b []byte) (markers int, ok bool) {
	if len(b) == 0 || b[len(b)-1] != delimiter {
		return 0, len(b) == 0
	}
	var shard [8]byte
	for part := range min(len(b), 1+MaxKey+markerFixedLen) {
		at, n := part, 0
		for at < len(b)-1 {
			key := at + 1 + int(b[at])
			if key+markerFixedLen >= len(b) || !ValidKey(b[at+1:key]) || !bytes.HasPrefix(b[key:], shard[:]) {
				break
			}
			at, n = key+markerFixedLen, n+1
		}
		if at == len(b)-1 {
			return n, true
		}
	}
	return 0, false
}
