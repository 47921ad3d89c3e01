// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"strconv"
)

// A transport declares a format that turns a delivery's position into text. Only dead letters need
// that text, so it is not sent with every message. See pluginapi.Spec.OriginFormat for the syntax.
var (
	placeholder      = regexp.MustCompile(`\{[^{}]*\}?`)
	knownPlaceholder = regexp.MustCompile(`^\{(?:(skip|uint):([1-8])|varint|text)\}$`)
)

// CheckOriginFormat returns an error if format has a placeholder that DescribeOrigin does not know.
func CheckOriginFormat(format string) error {
	for _, p := range placeholder.FindAllString(format, -1) {
		if !knownPlaceholder.MatchString(p) {
			return fmt.Errorf("unknown placeholder %q", p)
		}
	}
	return nil
}

// DescribeOrigin fills the placeholders of format from position. It returns "" if position is too short,
// or if a placeholder is unknown, as one from a newer plugin may be.
func DescribeOrigin(format string, position []byte) string {
	complete := true
	text := placeholder.ReplaceAllStringFunc(format, func(p string) string {
		value, size := readPlaceholder(p, position)
		complete = complete && size > 0
		position = position[size:]
		return value
	})
	if !complete {
		return ""
	}
	return text
}

// readPlaceholder returns the value of the placeholder p and the number of bytes that it uses, or 0 if it fails.
func readPlaceholder(p string, data []byte) (value string, size int) {
	parts := knownPlaceholder.FindStringSubmatch(p)
	switch {
	case parts == nil:
		return "", 0
	case p == "{text}":
		return string(data), len(data)
	case p == "{varint}":
		n, width := binary.Varint(data)
		return strconv.FormatInt(n, 10), max(width, 0)
	}
	size, _ = strconv.Atoi(parts[2]) // cannot fail: the pattern matches one digit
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
