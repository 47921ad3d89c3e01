// SPDX-License-Identifier: Apache-2.0

package search

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"io"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"
)

// base64Runs decodes each run of base64 characters that encodes at least size bytes.
//
// A run continues over line breaks. The encoded data may also start after a slash, a hyphen or a line
// break, as in a URL's path. Each run is therefore decoded at every alignment that those positions
// allow, and each of its lines and path segments is decoded separately too.
func base64Runs(data []byte, size int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var r base64Run
		for data = skipShortRuns(data, size); len(data) > 0; data = skipShortRuns(data, size) {
			data = r.read(data)
			for digits := range r.candidates {
				if base64.RawStdEncoding.DecodedLen(len(digits)) < size {
					continue
				}
				plain, _ := base64.RawStdEncoding.AppendDecode(nil, digits) // ignore the error, and search the bytes decoded before it
				if !yield(plain) {
					return
				}
			}
		}
	}
}

// isBase64 is true for the characters of the standard and the URL alphabet.
var isBase64 = func() (table [256]bool) {
	for c := range table {
		table[c] = isAlphanumeric(byte(c)) || strings.ContainsRune("+/-_", rune(c))
	}
	return table
}()

// skipShortRuns advances data to the first run that is long enough to encode size bytes. It is an
// optimization: every word of ordinary text is a run, and decoding them all would dominate a search.
func skipShortRuns(data []byte, size int) []byte {
	start, digits := 0, base64.RawStdEncoding.EncodedLen(size)
	for i, c := range data {
		switch {
		case isBase64[c] && i+1-start < digits:
		case isBase64[c], c == '\r', c == '\n':
			return data[start:]
		default:
			start = i + 1
		}
	}
	return nil
}

// base64Run is a run of base64 characters.
type base64Run struct {
	digits   []byte   // the run's characters, in the standard alphabet and without line breaks
	starts   []int    // the offsets at which to start decoding; at most one for each alignment (offset modulo 4)
	segments [][2]int // the ranges between slashes and line breaks
}

// read loads the possibly empty run at the start of data. It returns the data after the byte that ends it.
func (r *base64Run) read(data []byte) (rest []byte) {
	r.digits, r.starts, r.segments = r.digits[:0], append(r.starts[:0], 0), append(r.segments[:0], [2]int{})
	for len(data) > 0 {
		c := data[0]
		data = data[1:]
		switch {
		case isAlphanumeric(c), c == '+':
			r.add(c)
			continue
		case c == '-':
			r.add('+')
		case c == '_':
			r.add('/')
		case c == '/':
			r.digits = append(r.digits, c)
			r.beginSegment()
		case c == '\r', c == '\n':
			data = bytes.TrimLeft(data, "\r\n\t ")
			r.beginSegment()
		default:
			return data
		}
		if n := len(r.digits); !slices.ContainsFunc(r.starts, func(start int) bool { return (n-start)%4 == 0 }) {
			r.starts = append(r.starts, n)
		}
	}
	return nil
}

func (r *base64Run) add(digit byte) {
	r.digits = append(r.digits, digit)
	r.segments[len(r.segments)-1][1] = len(r.digits)
}

func (r *base64Run) beginSegment() {
	r.segments = append(r.segments, [2]int{len(r.digits), len(r.digits)})
}

func (r *base64Run) candidates(yield func([]byte) bool) {
	for _, start := range r.starts {
		if !yield(r.digits[start:]) {
			return
		}
	}
	for _, s := range r.segments {
		if len(r.segments) == 1 || !yield(r.digits[s[0]:s[1]]) {
			return
		}
	}
}

func isAlphanumeric(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
}

// textRuns yields the runs of valid UTF-8 that have at least size bytes. Most strings that look like
// base64 decode to binary noise, which would be slow to search.
func textRuns(data []byte, size int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for run := range bytes.FieldsFuncSeq(data, func(r rune) bool { return r == utf8.RuneError }) {
			if len(run) >= size && !yield(run) {
				return
			}
		}
	}
}

// signatures are the magic numbers of zstd, zip, xz, LZ4 and Snappy.
var signatures = []string{"\x28\xb5\x2f\xfd", "PK\x03\x04", "\xfd7zXZ", "\x04\x22\x4d\x18", "\xff\x06\x00\x00sNaPpY"}

// maxInflated is how many bytes of a zlib stream isCompressed decompresses to check it.
const maxInflated = 64 << 10

// isCompressed reports whether data starts like compressed data. The magic numbers of gzip, bzip2 and
// zlib are short enough to occur by chance, so it also checks the bytes that follow them.
func isCompressed(data []byte) bool {
	switch {
	case bytes.HasPrefix(data, []byte("\x1f\x8b\x08")):
		return len(data) > 3 && data[3] < 0x20 // gzip reserves the top three bits of its flag byte
	case bytes.HasPrefix(data, []byte("BZh")):
		return len(data) > 4 && bytes.HasPrefix(data[4:], []byte("1AY")) // the block header follows the one-byte compression level
	case bytes.HasPrefix(data, []byte("\x78")):
		r, err := zlib.NewReader(bytes.NewReader(data))
		if err == nil {
			_, err = io.Copy(io.Discard, io.LimitReader(r, maxInflated))
		}
		return err == nil
	}
	return slices.ContainsFunc(signatures, func(s string) bool { return bytes.HasPrefix(data, []byte(s)) })
}
