// SPDX-License-Identifier: Apache-2.0

// Package command handles messages with external programs. A [Command] runs once
// per message and reports the outcome with its exit status. A [Pool] keeps the
// program running and exchanges lines of JSON with it.
//
// Once a Pool's program has replied, a process that fails before it reads begins an outage. Calls
// then share the running processes. If there are none, their messages wait without using attempts,
// and the handlers of other types keep running. With types, MQTT, ZeroMQ or a fixed ack timeout,
// waiting messages need keep_order to stay in order.
//
// # Caveats
//
//   - A command runs in its own process group, which is killed when it exits. A child
//     that starts its own session or group survives.
//   - On Linux a command dies with this process. Its children do so only in a
//     graceful shutdown.
//   - On Windows the group is a job object, which always dies with this process. A timeout kills
//     it at once, because Windows has no SIGTERM.
//   - A command can write 512 KiB of output headers, to file descriptor 3, or to a temporary file on Windows.
//     Output that is not forwarded is logged, up to the first and the last 4 KiB per stream and run.
//   - The error of a persistent command has the standard error that was read since its request.
//     That can include the last lines that it wrote for the message before.
//   - A persistent command's reply can have 128 MiB and 10,000 levels of nesting.
package command

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/childproc"
)

// The exit statuses that select an outcome, taken from sysexits.h. Status 0 acks the
// message, and any status not listed here retries it.
const (
	StatusBadInput   = 65 // EX_DATAERR; dead-letters the message, like StatusDeadLetter
	StatusSnooze     = 69 // EX_UNAVAILABLE
	StatusDeadLetter = 70 // EX_SOFTWARE
	StatusRetry      = 75 // EX_TEMPFAIL
)

const (
	// killGrace is the time between SIGTERM and SIGKILL. A command's leftover children
	// get the same time to finish writing. It is enough for a trap or a flush, and well
	// below the one second that shutdown gives handlers.
	killGrace = 500 * time.Millisecond
	// maxPayload is the largest payload that the protocol carries.
	maxPayload = 64 << 20
	// maxLoggedBytes limits the logged start of each output stream to about one screen, and likewise its end.
	maxLoggedBytes = 4 << 10
)

// Command runs a program once per message. It is safe for concurrent use.
type Command struct {
	Path    string   // the program's file, as returned by Find
	Args    []string // the arguments, without the program name
	Timeout time.Duration
	// ReturnOutput makes Run return the standard output instead of logging it.
	ReturnOutput bool
	Env          []string // the inherited environment, to which Run appends
	Logger       *slog.Logger
}

// Input is the message and metadata passed to a command.
type Input struct {
	Endpoint, Subscription string
	Message                core.Message
	MessageID              string
	Type                   string // the message type; empty unless the subscription routes by type or reads CloudEvents
	Attempt                uint64
	Trace                  core.Headers // the traceparent, tracestate and baggage headers that are available
}

// newCmd returns a command and its process group, which is terminated when ctx ends.
func (c *Command) newCmd(ctx context.Context, env []string) (*exec.Cmd, *childproc.Group) {
	cmd := exec.CommandContext(ctx, c.Path, c.Args...)
	group := childproc.NewGroup(cmd)
	cmd.Env, cmd.WaitDelay, cmd.Cancel = env, killGrace, group.Terminate
	return cmd, group
}

// Run runs the program once. If ReturnOutput is set, it returns the program's standard
// output and the headers that it wrote.
//
// A failed command returns an *ExitError, and a canceled one returns ctx's error. If
// the program cannot start, the error may wrap ErrStart or ErrBusy.
func (c *Command) Run(ctx context.Context, in Input) (core.Message, error) {
	unpin := childproc.Pin()
	defer unpin()
	runCtx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	env, omitted := environment(c.Env, in)
	for _, name := range omitted {
		c.Logger.Debug("header omitted from the environment", "header", name)
	}
	stdout, stderr, headers := &limitedBuffer{max: maxLoggedBytes}, &limitedBuffer{max: maxLoggedBytes}, &limitedBuffer{max: maxTotalHeaderBytes}
	if c.ReturnOutput {
		stdout.max = maxPayload
	}
	cmd, group := c.newCmd(runCtx, env)
	cmd.Stdin = bytes.NewReader(in.Message.Payload)
	var pipes []*capture
	for _, to := range []*limitedBuffer{stdout, stderr} {
		pipe, err := newCapture(to)
		if err != nil {
			return core.Message{}, c.startError(err)
		}
		defer closeAll(pipe.r, pipe.w)
		pipes = append(pipes, pipe)
	}
	cmd.Stdout, cmd.Stderr = pipes[0].w, pipes[1].w
	headerFile, err := newHeaderFile(cmd, headers, c.ReturnOutput)
	if err != nil {
		return core.Message{}, c.startError(err)
	}
	defer headerFile.close()
	cmd.Env = append(cmd.Env, envOutputHeaders+"="+headerFile.path)
	terminate := cmd.Cancel
	var terminated atomic.Bool // set when the timeout or ctx stops the command
	graceEnd := sync.OnceValue(func() time.Time { return time.Now().Add(killGrace) })
	cmd.Cancel = func() error {
		terminated.Store(true)
		graceEnd() // start the grace period now, not when the process exits
		return terminate()
	}
	if err := group.Start(); err != nil {
		return core.Message{}, c.startError(err)
	}
	err = cmd.Wait()
	for _, pipe := range pipes {
		pipe.finish(graceEnd())
	}
	group.Kill()

	if !c.ReturnOutput {
		c.logOutput("stdout", stdout)
	}
	c.logOutput("stderr", stderr)
	if terminated.Load() && ctx.Err() != nil {
		return core.Message{}, ctx.Err()
	}
	state := cmd.ProcessState
	if status := state.ExitCode(); status > 0 && !terminated.Load() {
		if err := c.checkScript(status); err != nil {
			return core.Message{}, err
		}
	}
	if terminated.Load() || state == nil || !state.Success() {
		return core.Message{}, c.exitError(state, terminated.Load(), stdout.end(), stderr.end(), err)
	}
	if !c.ReturnOutput {
		return core.Message{}, nil
	}
	if err := headerFile.finish(); err != nil {
		return core.Message{}, fmt.Errorf("command %s: read $%s: %w", c.Path, envOutputHeaders, err)
	}
	return c.outputMessage(stdout, headers)
}

func (c *Command) outputMessage(stdout, headers *limitedBuffer) (core.Message, error) {
	switch {
	case stdout.excess > 0:
		return core.Message{}, c.outputTooLargeError(maxPayload + stdout.excess)
	case headers.excess > 0:
		return core.Message{}, fmt.Errorf("command %s: the headers in $%s exceed the limit of %d bytes", c.Path, envOutputHeaders, maxTotalHeaderBytes)
	}
	m := core.Message{Payload: stdout.kept}
	for line := range bytes.Lines(headers.kept) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 {
			continue
		}
		name, value, ok := strings.Cut(string(line), ":")
		if !ok || name == "" {
			return core.Message{}, &invalidOutputError{
				summary: fmt.Sprintf("command %s: invalid line in $%s", c.Path, envOutputHeaders),
				detail:  fmt.Sprintf(`%.40q; write one "name: value" per line`, line),
			}
		}
		m.Headers = append(m.Headers, core.Header{Name: strings.TrimSpace(name), Value: []byte(strings.TrimSpace(value))})
	}
	return m, nil
}

func (c *Command) outputTooLargeError(size int) error {
	return fmt.Errorf("command %s: output of %d bytes exceeds the payload limit of %d", c.Path, size, maxPayload)
}
