// SPDX-License-Identifier: Apache-2.0

package core

import (
	"math"
	"strconv"
)

// Headers that the host reads and writes on copies.
const (
	// CountHeader holds the number of times a message has been republished, in decimal.
	// On a dead letter it is the number of attempts made. The RustStream messaging
	// framework uses the same name, so that the two can interoperate.
	CountHeader = "x-ruststream-retry-count"
	// JournalHeader holds a token that identifies a copy's journal row. The host sets
	// it on stored copies that it will receive itself, and removes it before the
	// handler runs.
	JournalHeader = "x-longshore-journal"
)

// Count returns the value of [CountHeader], or 0 if it is missing or malformed. A
// leading plus sign and leading zeros are accepted; spaces are not. The result bad is
// true if the header is malformed.
func (h Headers) Count() (copies uint64, bad bool) {
	v, ok := h.Get(CountHeader)
	if !ok {
		return 0, false
	}
	copies, ok = parseCount(v)
	return copies, !ok
}

func parseCount(v []byte) (uint64, bool) {
	if len(v) > 0 && v[0] == '+' {
		v = v[1:]
	}
	if len(v) == 0 {
		return 0, false
	}
	var n uint64
	for _, c := range v {
		if c < '0' || c > '9' {
			return 0, false
		}
		d := uint64(c - '0')
		if n > (math.MaxUint64-d)/10 {
			return 0, false
		}
		n = n*10 + d
	}
	return n, true
}

// ForCopy appends the headers of a retry copy to dst and returns the result.
// It omits [JournalHeader] and sets [CountHeader] to count. An existing count header
// keeps its position; a new one goes last. Values share memory with h.
func (h Headers) ForCopy(dst Headers, count uint64) Headers {
	value := strconv.AppendUint(nil, count, 10)
	replaced := false
	for _, x := range h {
		switch {
		case sameName(x.Name, JournalHeader):
		case !sameName(x.Name, CountHeader):
			dst = append(dst, x)
		case !replaced:
			dst = append(dst, Header{Name: CountHeader, Value: value})
			replaced = true
		}
	}
	if !replaced {
		dst = append(dst, Header{Name: CountHeader, Value: value})
	}
	return dst
}

// ForForward appends the headers of a forwarded message to dst and returns
// the result. It omits [CountHeader] and all x-longshore- headers.
func (h Headers) ForForward(dst Headers) Headers {
	for _, x := range h {
		if !sameName(x.Name, CountHeader) && !isReservedName(x.Name) {
			dst = append(dst, x)
		}
	}
	return dst
}

// reservedPrefix starts the names of longshore's own headers.
const reservedPrefix = "x-longshore-"

func isReservedName(name string) bool {
	return len(name) >= len(reservedPrefix) && sameName(name[:len(reservedPrefix)], reservedPrefix)
}
