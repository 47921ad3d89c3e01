// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bytes"
	"regexp"
	"slices"
	"unicode"

	"github.com/longshore-go/longshore/core"
)

// maxLineBytes limits a line of output that an error quotes, so that the error fits in
// a log record or a header.
const maxLineBytes = 256

// The exit statuses after an uncaught error.
const (
	uncaughtStatus = 1 // of Python and Ruby
	phpFatalStatus = 255
)

// stackTrace describes how a language reports an uncaught error.
type stackTrace struct {
	lastLine  *regexp.Regexp // matches the output's last line; nil if any text can end the trace
	errorLine *regexp.Regexp // its group is the error
	useFirst  bool           // the first match is the error, and the others are its causes; otherwise the last is
}

// stackTraces lists the known traces. The first that matches applies.
var stackTraces = []stackTrace{
	// Node quotes the source line that threw, and underlines it.
	{lastLine: regexp.MustCompile(`^Node\.js v\d`), errorLine: regexp.MustCompile(`(?m)^[ \t]*\^+\n+(.+)`)},
	// PHP
	{lastLine: regexp.MustCompile(`^  thrown in `), errorLine: regexp.MustCompile(`(?m)(?:Fatal error: +|^Next )(.+)`)},
	// Rust
	{lastLine: regexp.MustCompile(`^note: .*RUST_BACKTRACE`), errorLine: regexp.MustCompile(`panicked at .*:\n(.+)`)},
	// Go
	{lastLine: regexp.MustCompile(`^\t.*\.(go|s):\d+`), errorLine: regexp.MustCompile(`(?m)^((?:panic|fatal error): .+)`)},
	// Java
	{
		lastLine:  regexp.MustCompile(`^\t+(at |\.\.\. \d)`),
		errorLine: regexp.MustCompile(`(?m)^(?:Exception in thread ".*?" )?((?:[\w$]+\.)+[\w$]*(?:Exception|Error)\b.*)`),
	},
	// Ruby
	{errorLine: regexp.MustCompile(`(?m)^(\S.*:\d+:in .*': .+ \([\w:]+\))\r?$`), useFirst: true},
	// Many others put indented frames below the error. Node may add the error's fields in braces.
	{
		lastLine:  regexp.MustCompile(`^(\s+(at|from|\.\.\.) |}$|Node\.js v\d)`),
		errorLine: regexp.MustCompile(`(?m)^(\S.*)\n\s+(?:at|from) `),
	},
	// Python puts the error below the frames.
	{errorLine: regexp.MustCompile(`(?m)^  File ".*\n(?:  .*\n)*(\S.*)`)},
}

var (
	// groupMargin is what Python puts before each line of an exception group.
	groupMargin = regexp.MustCompile(`(?m)^ +\| `)
	// phpFatalError matches up to the end of the last fatal error, which is its group.
	phpFatalError = regexp.MustCompile(`(?s)^.*\n((?:Fatal|Parse) error: .*? in [^\n]+ on line \d+)\n`)
)

// errorLine returns at most maxLineBytes of the line that says why a command failed. That is the first
// line of a stack trace's error, or else the last non-blank line of the output.
func errorLine(status int, output []byte) string {
	output = bytes.TrimRightFunc(output, unicode.IsSpace)
	last := output[bytes.LastIndexByte(output, '\n')+1:]
	output = groupMargin.ReplaceAll(output, nil)
	for _, trace := range stackTraces {
		if line := trace.find(status, output, last); line != nil {
			return string(bytes.ToValidUTF8(line[:min(len(line), maxLineBytes)], nil))
		}
	}
	return string(bytes.ToValidUTF8(bothEnds(bytes.TrimSpace(last)), nil))
}

// bothEnds shortens a line to maxLineBytes. Its start says what failed, and its end often says why.
func bothEnds(line []byte) []byte {
	const (
		gap  = "..."
		half = (maxLineBytes - len(gap)) / 2
	)
	if len(line) <= maxLineBytes {
		return line
	}
	return slices.Concat(line[:half], []byte(gap), lastBytes(line, half))
}

// find returns the trace's error, or nil if the output has no such trace.
func (t stackTrace) find(status int, output, lastLine []byte) []byte {
	if t.lastLine == nil && status != uncaughtStatus { // the command has only logged an error that it handled
		return nil
	}
	if t.lastLine != nil && !t.lastLine.Match(lastLine) {
		return nil
	}
	matches := t.errorLine.FindAllSubmatch(output, -1)
	switch {
	case matches == nil:
		return nil
	case t.useFirst:
		return bytes.TrimSpace(matches[0][1])
	}
	return bytes.TrimSpace(matches[len(matches)-1][1])
}

// errorOutput returns the output that explains a failure: the standard error, and the fatal error that PHP
// prints to standard output if it has no php.ini. The rest of standard output is left out, because it is a payload.
func errorOutput(status int, stdout, stderr []byte) []byte {
	if status != phpFatalStatus {
		return stderr
	}
	match := phpFatalError.FindSubmatch(stdout)
	if match == nil {
		return stderr
	}
	_, text, _ := bytes.Cut(match[1], []byte(": "))
	if bytes.Contains(stderr, text) { // PHP can be set to print to both
		return stderr
	}
	return slices.Concat(stderr, []byte("\n"), match[1])
}

// printableEnd returns as much of the end of an output as a dead letter holds. It replaces control
// characters and invalid UTF-8 first, so that a later replacement cannot push the end past the limit.
func printableEnd(output []byte) string {
	output = bytes.Map(func(r rune) rune {
		switch {
		case r == '\r':
			return -1
		case r == '\n', r == '\t', unicode.IsGraphic(r):
			return r
		}
		return unicode.ReplacementChar
	}, bytes.TrimSpace(output))
	return string(bytes.ToValidUTF8(lastBytes(output, core.MaxStackBytes), nil))
}
