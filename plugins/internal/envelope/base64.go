// SPDX-License-Identifier: Apache-2.0

package envelope

import (
	"encoding/binary"
	"sync"

	"github.com/segmentio/asm/base64"
)

const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

// strictBase64 decodes with vector instructions, because a plain Go decoder slows the replay
// of messages that have headers by more than a tenth.
var strictBase64 = base64.StdEncoding.Strict()

// encodeTable maps 12 bits to their two base64 characters, the first in the low byte.
var encodeTable = sync.OnceValue(func() *[1 << 12]uint16 {
	t := new([1 << 12]uint16)
	for i := range t {
		t[i] = uint16(alphabet[i>>6]) | uint16(alphabet[i&63])<<8
	}
	return t
})

// encodedLen returns the length of n bytes in padded base64.
func encodedLen(n int) int { return (n + 2) / 3 * 4 }

// encode writes src to dst as padded base64. To encode in place, give dst the size from
// encodedLen and put src at its end. No input is then overwritten before it is read.
func encode(dst, src []byte) {
	t := encodeTable()
	for len(src) >= 8 && len(dst) >= 8 {
		v := binary.BigEndian.Uint64(src)
		binary.LittleEndian.PutUint64(dst, uint64(t[v>>52])|uint64(t[v>>40&0xfff])<<16|
			uint64(t[v>>28&0xfff])<<32|uint64(t[v>>16&0xfff])<<48)
		src, dst = src[6:], dst[8:]
	}
	for len(src) >= 3 {
		v := uint32(src[0])<<16 | uint32(src[1])<<8 | uint32(src[2])
		binary.LittleEndian.PutUint32(dst, uint32(t[v>>12])|uint32(t[v&0xfff])<<16)
		src, dst = src[3:], dst[4:]
	}
	switch len(src) {
	case 1:
		binary.LittleEndian.PutUint32(dst, uint32(t[int(src[0])<<4])|'='<<16|'='<<24)
	case 2:
		v := uint32(src[0])<<16 | uint32(src[1])<<8
		binary.LittleEndian.PutUint32(dst, uint32(t[v>>12])|uint32(t[v&0xfff]&0xff)<<16|'='<<24)
	}
}

// decodeSlack is the number of bytes that decode may write past the decoded data.
const decodeSlack = 2

// decodedLen returns the decoded size of text. It reports false if the length of text
// is not valid for padded base64.
func decodedLen(text []byte) (int, bool) {
	n := len(text)
	if n%4 != 0 {
		return 0, false
	}
	if n > 0 && text[n-1] == '=' {
		if text[n-2] == '=' {
			return n/4*3 - 2, true
		}
		return n/4*3 - 1, true
	}
	return n / 4 * 3, true
}

// decode decodes padded standard base64 into dst. It rejects any other character and
// nonzero trailing bits. The caller must check text with decodedLen and make dst
// decodeSlack bytes longer than the result.
func decode(dst, text []byte) bool {
	want, _ := decodedLen(text)
	n, err := strictBase64.Decode(dst, text)
	return err == nil && n == want // fail on a short result, which means that the decoder skipped line breaks
}
