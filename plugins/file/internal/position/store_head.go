// SPDX-License-Identifier: Apache-2.0

package position

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"strings"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// These constants are offsets and sizes within a position file. See encode.go for the
// layout.
const (
	holderOffset = 2048
	slotsOffset  = 4096
	slotSize     = 2 << 20 // fits a snapshot of MaxUnsettled records, at up to 23 bytes each
)

// maxNameLen is the maximum length of a group or subscription name, excluding "*".
const maxNameLen = format.MaxKey

var headMagic = [8]byte{'l', 's', 'p', 'o', 's', 0, 0, 1}

// fileName returns the name of a subscription's position file. It replaces "*" with
// "+", which no key contains, so names never collide. The extension keeps the keys "."
// and ".." from naming directories.
func fileName(name string) string { return escapeName(strings.ReplaceAll(name, "*", "+") + ".pos") }

// escapeName encloses a file name in "+" if the system reserves it, as Windows does with "aux.pos" and "eu.".
// No other name both starts and ends with "+".
func escapeName(name string) string {
	if osfile.CheckName(name) != nil {
		return "+" + name + "+"
	}
	return name
}

func checkNames(group, name string) error {
	switch {
	case !format.ValidKey(group):
		return &NameError{Field: "group", Value: group, Reason: "is not a valid name"}
	case strings.Trim(group, ".") == "":
		return &NameError{Field: "group", Value: group, Reason: "must not consist only of dots"}
	case name != "*" && !format.ValidKey(strings.TrimSuffix(name, "*")):
		return &NameError{Field: "name", Value: name, Reason: "is neither a key nor a prefix with \"*\""}
	}
	return nil
}

func appendString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

// cutString splits a length-prefixed string off the start of b.
func cutString(b []byte) (s string, rest []byte, ok bool) {
	if len(b) < 2 {
		return "", nil, false
	}
	n := int(binary.BigEndian.Uint16(b))
	if len(b) < 2+n {
		return "", nil, false
	}
	return string(b[2 : 2+n]), b[2+n:], true
}

// appendHead encodes the header of a position file, which names the group and
// subscription.
func appendHead(b []byte, group, name string) []byte {
	start := len(b)
	b = append(b, headMagic[:]...)
	b = appendString(appendString(b, group), name)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// readHead decodes the header of a position file. If the header is invalid, reason
// explains why.
func readHead(b []byte) (group, name, reason string) {
	if len(b) < len(headMagic) || string(b[:5]) != string(headMagic[:5]) {
		return "", "", "it is not a position file"
	}
	if [8]byte(b) != headMagic {
		return "", "", "its version is not supported"
	}
	group, rest, ok := cutString(b[len(headMagic):])
	name, rest, ok2 := cutString(rest)
	if !ok || !ok2 || len(rest) < 4 || binary.BigEndian.Uint32(rest) != crc32.Checksum(b[:len(b)-len(rest)], castagnoli) {
		return "", "", "header checksum mismatch"
	}
	return group, name, ""
}

// readHolder returns the "pid owner" string that the latest holder of the lock wrote to
// the file.
func readHolder(f io.ReaderAt) string {
	var b [512]byte
	n, _ := f.ReadAt(b[:], holderOffset)
	s, _, _ := cutString(b[:n])
	return s
}
