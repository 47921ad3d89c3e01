// SPDX-License-Identifier: Apache-2.0

package envelope

import (
	"encoding/binary"
	"sync"

	"github.com/segmentio/asm/base64"
)

const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

// strict is vectorised, which speeds up a replay of messages with headers.
var strict = base64.StdEncoding.Strict()

// toText holds the two characters of twelve bits, the first one in the low
// byte.
var toText = sync.OnceValue(func() *[1 << 12]uint16 {
	t := new([1 << 12]uint16)
	for i := range t {
		t[i] = uint16(alphabet[i>>6]) | uint16(alphabet[i&63])<<8
	}
	return t
})

// textLen is how many characters n bytes take.
func textLen(n int) int { return (n + 2) / 3 * 4 }

// encode fills dst with the padded text of src. Both may share their end, which
// textLen makes the place where writing never overtakes reading.
func encode(dst, src []byte) {
	t := toText()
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

// decodeSlack is how many bytes beyond what it decodes decode may write.
const decodeSlack = 2

// decodedLen is how many bytes text decodes to, if it does. It reports false
// where the length of text is none of base64.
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

// decode fills dst with the bytes of text: standard base64 with padding, with
// no other character between and no bit set that belongs to no byte. The length
// of text is one that decodedLen takes, dst has decodeSlack bytes more than
// decodedLen says.
func decode(dst, text []byte) bool {
	want, _ := decodedLen(text)
	n, err := strict.Decode(dst, text)
	return err == nil && n == want // the library skips line breaks
}
