// SPDX-License-Identifier: Apache-2.0

// Package command handles messages with external programs. A [Command] runs once
// per message and reports the outcome with its exit status. A [Pool] keeps the
// program running and exchanges lines of JSON with it.
//
// # Caveats
//
//   - A command runs in its own process group, which is killed when it exits.
//   - On Linux a command dies with this process. Its children do so only in a
//     graceful shutdown.
package command

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/childproc"
)

// The exit statuses that say an outcome, from sysexits.h where it fits. 0 acks;
// any other is a retry.
const (
	StatusDrop       = 65 // EX_DATAERR
	StatusSnooze     = 69 // EX_UNAVAILABLE
	StatusDeadLetter = 70 // EX_SOFTWARE
	StatusRetry      = 75 // EX_TEMPFAIL
)

const (
	// endGrace is what a command gets between SIGTERM and SIGKILL, and what a
	// process that it left behind gets to finish writing: long enough for a trap
	// or a flush, far below the second that a stop leaves for handlers.
	endGrace = 500 * time.Millisecond
	// maxPayload is the largest payload that the protocol carries.
	maxPayload = 64 << 20
	// maxLogged is what is kept of an output for the log: about a screen.
	maxLogged = 4 << 10
)

// Command is a program that is run for messages. Its methods may be called from
// any goroutine.
type Command struct {
	Path    string   // as Find returned it
	Args    []string // without the program
	Timeout time.Duration
	// Payload keeps the standard output, whole, for Run to return; otherwise it
	// is written to the log.
	Payload bool
	Env     []string // of this process; what Run adds comes behind
	Logger  *slog.Logger
}

// Input is what a command gets.
type Input struct {
	Endpoint, Subscription string
	Message                core.Message
	Attempt                uint64
	Trace                  core.Headers // traceparent, tracestate and baggage, each if known
}

// process returns a command whose process group is terminated when ctx ends.
func (c *Command) process(ctx context.Context, env []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.Path, c.Args...)
	cmd.Env, cmd.SysProcAttr, cmd.WaitDelay = env, childproc.Attributes(), endGrace
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	return cmd
}

// Run runs the program once and returns its standard output and the headers that it
// wrote, if Payload is set. Its error is an *ExitError, ctx's error where that ended the command, or
// explains why it could not run: see ErrStart and ErrBusy.
func (c *Command) Run(ctx context.Context, in Input) (core.Message, error) {
	unpin := childproc.Pin()
	defer unpin()
	limited, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	env, left := environment(c.Env, in)
	for _, name := range left {
		c.Logger.Debug("header omitted from the environment", "header", name)
	}
	stdout, stderr, headers := &output{max: maxLogged}, &output{max: maxLogged}, &output{max: maxHeaders}
	outputs := []*output{stdout, stderr}
	if c.Payload {
		stdout.max = maxPayload
		outputs, env = append(outputs, headers), append(env, envOutputHeaders+"=/dev/fd/3")
	} else {
		env = append(env, envOutputHeaders+"="+os.DevNull)
	}
	cmd := c.process(limited, env)
	cmd.Stdin = bytes.NewReader(in.Message.Payload)
	var pipes []*capture
	for _, to := range outputs {
		pipe, err := newCapture(to)
		if err != nil {
			return core.Message{}, c.startError(err)
		}
		defer closeAll(pipe.r, pipe.w)
		pipes = append(pipes, pipe)
	}
	cmd.Stdout, cmd.Stderr = pipes[0].w, pipes[1].w
	for _, pipe := range pipes[2:] {
		cmd.ExtraFiles = append(cmd.ExtraFiles, pipe.w)
	}
	terminate := cmd.Cancel
	var ended atomic.Bool // by us
	graceEnd := sync.OnceValue(func() time.Time { return time.Now().Add(endGrace) })
	cmd.Cancel = func() error {
		ended.Store(true)
		graceEnd() // counts from now, not from the exit
		return terminate()
	}
	if err := cmd.Start(); err != nil {
		return core.Message{}, c.startError(err)
	}
	err := cmd.Wait()
	for _, pipe := range pipes[:2] {
		pipe.finish(graceEnd())
	}
	for _, pipe := range pipes[2:] {
		pipe.finish(time.Now()) // a background process inherits it without knowing
	}
	// Nothing of the group may outlive the message. That it is gone already is
	// the common case.
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)

	if !c.Payload {
		c.log("stdout", stdout)
	}
	c.log("stderr", stderr)
	if ended.Load() && ctx.Err() != nil {
		return core.Message{}, ctx.Err()
	}
	state := cmd.ProcessState
	if status := state.ExitCode(); status > 0 && !ended.Load() {
		if err := c.checkScript(status); err != nil {
			return core.Message{}, err
		}
	}
	if ended.Load() || state == nil || !state.Success() {
		return core.Message{}, c.exitError(state, ended.Load(), stderr, err)
	}
	if !c.Payload {
		return core.Message{}, nil
	}
	return c.message(stdout, headers)
}

// message returns what a successful command wrote.
func (c *Command) message(stdout, headers *output) (core.Message, error) {
	switch {
	case stdout.cut > 0:
		return core.Message{}, c.tooLarge(maxPayload + stdout.cut)
	case headers.cut > 0:
		return core.Message{}, fmt.Errorf("command %s: the headers in $%s exceed the limit of %d bytes", c.Path, envOutputHeaders, maxHeaders)
	}
	m := core.Message{Payload: stdout.kept}
	for line := range bytes.Lines(headers.kept) {
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		name, value, ok := strings.Cut(string(line), ":")
		if !ok || name == "" {
			return core.Message{}, fmt.Errorf("command %s: invalid line %.40q in $%s; write one \"name: value\" per line", c.Path, line, envOutputHeaders)
		}
		m.Headers = append(m.Headers, core.Header{Name: strings.TrimSpace(name), Value: []byte(strings.TrimSpace(value))})
	}
	return m, nil
}

func (c *Command) tooLarge(size int) error {
	return fmt.Errorf("command %s: output of %d bytes exceeds the payload limit of %d", c.Path, size, maxPayload)
}
