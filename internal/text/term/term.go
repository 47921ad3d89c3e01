// SPDX-License-Identifier: Apache-2.0

// Package term detects terminals, colors text for them, and escapes untrusted text.
package term

import "os"

// Style colors text. The zero value leaves text unchanged.
type Style struct{ enabled bool }

// StyleFor returns the style for f. Colors are enabled on a terminal, unless NO_COLOR
// is set or TERM is dumb.
func StyleFor(f *os.File, lookup func(string) (string, bool)) Style {
	if v, ok := lookup("NO_COLOR"); ok && v != "" {
		return Style{}
	}
	if v, _ := lookup("TERM"); v == "dumb" {
		return Style{}
	}
	return Style{enabled: IsTerminal(f) && enableColors(f)}
}

// IsTerminal reports whether a file is a terminal.
func IsTerminal(f *os.File) bool {
	if f == nil {
		return false
	}
	// Avoid f.Fd, which can switch a shared file to blocking mode.
	conn, err := f.SyscallConn()
	if err != nil {
		return false
	}
	terminal := false
	err = conn.Control(func(fd uintptr) { terminal = isTerminal(fd) })
	return err == nil && terminal
}

// ANSI (ECMA-48 SGR) escape sequences.
const (
	reset = "\x1b[0m"
	bold  = "\x1b[1m"
	faint = "\x1b[2m"
	red   = "\x1b[31m"
	green = "\x1b[32m"
)

// Bold styles a heading.
func (s Style) Bold(text string) string { return s.wrap(bold, text) }

// Faint styles secondary details.
func (s Style) Faint(text string) string { return s.wrap(faint, text) }

// Red styles a failure.
func (s Style) Red(text string) string { return s.wrap(red, text) }

// Green styles a success.
func (s Style) Green(text string) string { return s.wrap(green, text) }

func (s Style) wrap(code, text string) string {
	if !s.enabled || text == "" {
		return text
	}
	return code + text + reset
}
