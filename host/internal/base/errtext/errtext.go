// SPDX-License-Identifier: Apache-2.0

// Package errtext makes text from plugins, messages and handlers safe to log.
package errtext

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/link"
)

const (
	// Short is the byte limit for a name, a header or a reject reason.
	Short = 256
	// Long is the byte limit for a position and for each string of a fault.
	Long = 1 << 10
	// MaxDiagnostics is how many diagnostics of a fault are kept.
	MaxDiagnostics = 16
)

// SanitizeFault returns f, or a copy whose strings fit on a log line.
func SanitizeFault(f *core.Fault) *core.Fault {
	if f == nil || fits(f) {
		return f
	}
	short := *f
	short.Message = OneLine(f.Message, Long)
	n := min(len(f.Diagnostics), MaxDiagnostics)
	short.Diagnostics = make([]core.Diagnostic, 0, n)
	for _, d := range f.Diagnostics[:n] {
		short.Diagnostics = append(short.Diagnostics, core.Diagnostic{
			Path:    OneLine(d.Path, Short),
			Message: OneLine(d.Message, Long),
			Fix:     OneLine(d.Fix, Long),
		})
	}
	return &short
}

func fits(f *core.Fault) bool {
	if !plain(f.Message, Long) || len(f.Diagnostics) > MaxDiagnostics {
		return false
	}
	for i := range f.Diagnostics {
		d := &f.Diagnostics[i]
		if !plain(d.Path, Short) || !plain(d.Message, Long) || !plain(d.Fix, Long) {
			return false
		}
	}
	return true
}

// Sanitize applies SanitizeFault to the fault inside a plugin's error.
func Sanitize(err error) error {
	var f *core.Fault
	if !errors.As(err, &f) || fits(f) {
		return err
	}
	if lost := new(link.LostError); errors.As(err, &lost) {
		return &link.LostError{Cause: SanitizeFault(f)}
	}
	return SanitizeFault(f)
}

// Fault formats f for the log. A nil fault is the empty string.
func Fault(f *core.Fault) string {
	if f == nil {
		return ""
	}
	return OneLine(f.Error(), Long)
}

func plain(text string, limit int) bool {
	return len(text) <= limit && utf8.ValidString(text) && strings.IndexFunc(text, control) < 0
}

// OneLine replaces control characters with spaces and truncates to limit bytes. It
// truncates twice because replacing invalid UTF-8 makes a string longer.
func OneLine(text string, limit int) string {
	if plain(text, limit) {
		return text
	}
	return Truncate(strings.Map(func(r rune) rune {
		if control(r) {
			return ' '
		}
		return r
	}, Truncate(text, limit)), limit)
}

// control reports whether r would end a line or steer a terminal.
func control(r rune) bool {
	return r < ' ' || r >= 0x7f && r < 0xa0 || r == '\u2028' || r == '\u2029'
}

// Truncate shortens text to at most limit bytes without splitting a character.
func Truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	n := limit
	for n > 0 && text[n]&0xc0 == 0x80 {
		n--
	}
	return text[:n]
}

// Screenful shortens text from a plugin to about one screen, and marks the cut.
func Screenful(text string) string {
	const limit = 2048
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}

// Printable returns a transport's position as it is, or in hex if it is not text.
func Printable(position string) string {
	if utf8.ValidString(position) && strconv.CanBackquote(position) {
		return position
	}
	return fmt.Sprintf("%x", position)
}
