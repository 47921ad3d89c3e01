// SPDX-License-Identifier: Apache-2.0

package external

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/base/childproc"
)

// killGrace is the time between SIGTERM and SIGKILL. It also limits the wait for a
// command's children to close its output.
const killGrace = 2 * time.Second

// Error describes a failed command.
type Error struct {
	Role    string // the command's purpose, such as "injector" or "collector"
	Command string // the command line
	Reason  string // how it failed; may be empty if Err is set
	Stderr  string // the last line of its standard error
	Err     error  // the cause; may be nil if Reason is set
}

// Error names the command, how it failed, and the last line that it wrote to
// standard error.
func (e *Error) Error() string {
	text := e.Role + " " + e.Command + ": " + e.Reason
	if e.Err != nil {
		if e.Reason != "" {
			text += ": "
		}
		text += e.Err.Error()
	}
	if e.Stderr != "" {
		text += ": " + e.Stderr
	}
	return text
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// program is one run of a command.
type program struct {
	role    string
	command []string
	env     []string
	pipe    *os.File // leads to a plugin that uses the host's standard streams; may be nil
	stdin   io.Reader
	stdout  io.Writer

	stderr tailWriter
}

// run runs the command until it exits or ctx ends, and then kills its process group.
func (p *program) run(ctx context.Context) error {
	if len(p.command) == 0 {
		return p.newError("no command is given", nil)
	}
	unpin := childproc.Pin()
	defer unpin()
	cmd := exec.CommandContext(ctx, p.command[0], p.command[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = p.env, p.stdin, p.stdout, &p.stderr
	group := childproc.NewGroup(cmd)
	if p.pipe != nil {
		if err := passPipe(cmd, p.pipe); err != nil {
			return p.newError("it cannot be given the plugin's pipe", err)
		}
	}
	cmd.WaitDelay = killGrace
	cmd.Cancel = group.Terminate
	if err := group.Start(); err != nil {
		return p.newError("it cannot be started", err)
	}
	err := cmd.Wait()
	group.Kill()
	if ctx.Err() != nil {
		return p.newError("it was ended", context.Cause(ctx))
	}
	var status *exec.ExitError
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay): // ErrWaitDelay: status 0, but a child kept the output open
		return nil
	case errors.As(err, &status):
		return p.newError(describeExit(status.ProcessState), nil)
	}
	return p.newError("", err)
}

func (p *program) newError(reason string, err error) error {
	return &Error{Role: p.role, Command: strings.Join(p.command, " "), Reason: reason, Stderr: p.stderr.lastLine(), Err: err}
}

func describeExit(s *os.ProcessState) string {
	if ws, ok := s.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
		return "it was ended by signal: " + ws.Signal().String()
	}
	return fmt.Sprintf("it exited with status %d", s.ExitCode())
}

// tailWriter keeps the last bytes written to it.
type tailWriter struct{ buf []byte }

// maxTail limits how many bytes of a command's last stderr line appear in an error.
const maxTail = 256

// Write keeps the end of p. It never fails.
func (t *tailWriter) Write(p []byte) (int, error) {
	t.buf = append(t.buf, p[max(0, len(p)-2*maxTail):]...)
	t.buf = append(t.buf[:0], t.buf[max(0, len(t.buf)-2*maxTail):]...)
	return len(p), nil
}

// lastLine returns the last non-blank line, truncated to its final maxTail bytes.
func (t *tailWriter) lastLine() string {
	end := bytes.TrimSpace(t.buf)
	if i := bytes.LastIndexByte(end, '\n'); i >= 0 {
		end = end[i+1:]
	}
	return string(bytes.ToValidUTF8(end[max(0, len(end)-maxTail):], nil))
}
