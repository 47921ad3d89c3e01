// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/text/term"
)

// statusControlCExit is the status of a Windows program that was ended by Ctrl-C, a logoff or a shutdown.
const statusControlCExit = 0xC000013A

// ExitError describes how a command failed.
type ExitError struct {
	Command string
	Status  int            // exit status, -1 after a signal
	Signal  syscall.Signal // the signal that killed the command, or 0
	Timeout time.Duration  // the timeout that expired, or 0
	Stderr  string         // the line of its output that names the error
	Output  string         // the end of its error output, if that has more than Stderr
}

// Error names the command, how it ended and the error that it wrote.
func (e *ExitError) Error() string {
	if e.Stderr == "" {
		return e.Summary(hostlink.Token{})
	}
	return e.Summary(hostlink.Token{}) + ": " + term.Escape(e.Stderr, maxLineBytes)
}

// Summary implements [hostlink.OutputError].
func (e *ExitError) Summary(hostlink.Token) string {
	var how string
	switch {
	case e.Timeout > 0:
		how = fmt.Sprintf("timed out after %v", e.Timeout)
	case e.Signal != 0:
		how = "terminated by signal " + e.Signal.String()
	case e.Status > math.MaxUint16: // Windows documents the statuses of crashes in hexadecimal
		how = fmt.Sprintf("exit status %#x", e.Status)
	default:
		how = fmt.Sprintf("exit status %d", e.Status)
	}
	return fmt.Sprintf("command %s: %s", e.Command, how)
}

// Stack implements [hostlink.StackError].
func (e *ExitError) Stack(hostlink.Token) string { return e.Output }

// invalidOutputError reports output that breaks the protocol. Its detail may quote that output.
type invalidOutputError struct{ summary, detail string }

func (e *invalidOutputError) Error() string { return e.summary + ": " + e.detail }

// Summary implements [hostlink.OutputError].
func (e *invalidOutputError) Summary(hostlink.Token) string { return e.summary }

// Status is an exit status. It matches an [*ExitError] with that status in errors.Is.
type Status int

// Error names the status.
func (s Status) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// Is reports whether target is the command's exit Status. A timeout or signal matches
// no Status.
func (e *ExitError) Is(target error) bool {
	s, ok := target.(Status)
	return ok && e.Timeout == 0 && e.Signal == 0 && e.Status == int(s)
}

// Interrupted reports whether another process sent the command a shutdown signal.
// Shells and the JVM report that by exiting with 128 plus the signal's number.
func Interrupted(err error) bool {
	e, ok := errors.AsType[*ExitError](err)
	if !ok || e.Timeout > 0 {
		return false
	}
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		if e.Signal == s || e.Status == 128+int(s) {
			return true
		}
	}
	return uint32(e.Status) == statusControlCExit
}

func (c *Command) exitError(state *os.ProcessState, timedOut bool, stdout, stderr []byte, err error) error {
	if state == nil {
		return fmt.Errorf("wait for command %s: %w", c.Path, err)
	}
	output := errorOutput(state.ExitCode(), stdout, stderr)
	e := &ExitError{Command: c.Path, Status: state.ExitCode(), Stderr: errorLine(state.ExitCode(), output)}
	if end := printableEnd(output); end != e.Stderr {
		e.Output = end
	}
	if timedOut {
		e.Timeout = c.Timeout
	}
	if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
		e.Signal = ws.Signal()
	}
	if cause := c.CheckLineEndings(); cause != nil && e.Status > 0 {
		return fmt.Errorf("%w; %w", e, cause)
	}
	return e
}

// logOutput logs the start and the end of an output. A crash is usually reported at the end.
func (c *Command) logOutput(stream string, o *limitedBuffer) {
	start, omitted, end := o.ends(maxLoggedBytes)
	c.logLines(stream, start)
	if omitted > 0 {
		c.Logger.Info("command output truncated", "command", c.Path, "stream", stream, "bytes", omitted)
	}
	c.logLines(stream, end)
}

func (c *Command) logLines(stream string, text []byte) {
	for line := range bytes.Lines(text) {
		line = bytes.TrimRight(line, "\r\n")
		if len(line) > 0 {
			c.Logger.Info(string(line), "command", c.Path, "stream", stream)
		}
	}
}
