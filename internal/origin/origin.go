// SPDX-License-Identifier: Apache-2.0

// Package origin turns a delivery's position into text, by a format that its transport declares.
// Only dead letters need the text, so transports do not send it with every message. The syntax is
// part of the plugin protocol; see pluginapi.Spec.OriginFormat.
package origin

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"strconv"
)

var (
	placeholder = regexp.MustCompile(`\{[^{}]*\}?`)
	known       = regexp.MustCompile(`^\{(?:(skip|uint):([1-8])|varint|text)\}$`)
)

// Check returns an error if format has a placeholder that Describe does not know.
func Check(format string) error {
	for _, p := range placeholder.FindAllString(format, -1) {
		if !known.MatchString(p) {
			return fmt.Errorf("unknown placeholder %q", p)
		}
	}
	return nil
}

// Describe fills the placeholders of format from position. It returns "" if position is too short,
// or if a placeholder is unknown, as one from a newer plugin may be.
func Describe(format string, position []byte) string {
	complete := true
	text := placeholder.ReplaceAllStringFunc(format, func(p string) string {
		value, size := read(p, position)
		complete = complete && size > 0
		position = position[size:]
		return value
	})
	if !complete {
		return ""
	}
	return text
}

// read returns the value of the placeholder p and the number of bytes that it uses, or 0 if it fails.
func read(p string, data []byte) (value string, size int) {
	parts := known.FindStringSubmatch(p)
	switch {
	case parts == nil:
		return "", 0
	case p == "{text}":
		return string(data), len(data)
	case p == "{varint}":
		n, width := binary.Varint(data)
		return strconv.FormatInt(n, 10), max(width, 0)
	}
	size, _ = strconv.Atoi(parts[2]) // it is one digit
	if size > len(data) {
		return "", 0
	}
	if parts[1] == "skip" {
		return "", size
	}
	var n uint64
	for _, b := range data[:size] {
		n = n<<8 | uint64(b)
	}
	return strconv.FormatUint(n, 10), size
}
