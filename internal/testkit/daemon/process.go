// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// timeout bounds a server's startup and shutdown, which are slow on a busy machine.
const timeout = 2 * waittest.Timeout

// Process is one run of a server program. On Linux it cannot outlive the test binary.
type Process struct {
	cmd     *exec.Cmd
	logPath string
	exited  chan struct{}
}

// launch starts cmd, with its output going to a new file at logPath.
func launch(cmd *exec.Cmd, logPath string) (*Process, error) {
	out, err := os.Create(logPath)
	if err != nil {
		return nil, err
	}
	var output io.Writer = out
	if cmd.Stdout != nil {
		output = io.MultiWriter(cmd.Stdout, out)
	}
	cmd.Stdout, cmd.Stderr = output, output
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = childproc.Attributes()
	}
	p := &Process{cmd: cmd, logPath: logPath, exited: make(chan struct{})}
	started := make(chan error, 1)
	go func() {
		defer close(p.exited)
		defer childproc.Pin()()
		defer func() { _ = out.Close() }()
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // the test ends the server with a signal, so the exit status does not matter
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start the server: %w", err)
	}
	return p, nil
}

// await calls ready until it returns nil. If the process exits or time runs out first,
// await kills it and returns an error with its log.
func (p *Process) await(ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	retry := time.NewTicker(25 * time.Millisecond)
	defer retry.Stop()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-retry.C:
		case <-p.exited:
			return errors.New("the server exited:\n" + p.Log())
		case <-ctx.Done():
			p.Kill()
			return fmt.Errorf("the server did not start: %w:\n%s", err, p.Log())
		}
	}
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Exited returns a channel that is closed when the process has exited.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// ExitCode waits for the process to exit. It returns -1 if a signal ended it.
func (p *Process) ExitCode() int {
	<-p.exited
	return p.cmd.ProcessState.ExitCode()
}

// Log returns the last 16 KiB of the output.
func (p *Process) Log() string {
	const maxBytes = 16 << 10
	f, err := os.Open(p.logPath)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = f.Close() }()
	if end, err := f.Seek(0, io.SeekEnd); err == nil {
		_, _ = f.Seek(max(0, end-maxBytes), io.SeekStart)
	}
	text, _ := io.ReadAll(f) // best effort
	return string(text)
}

// Signal sends a signal to the process, unless it has exited.
func (p *Process) Signal(sig syscall.Signal) {
	_ = p.cmd.Process.Signal(sig) // fails only if the process has already exited
}

// Stop sends SIGTERM and waits for the process to exit.
func (p *Process) Stop() error {
	p.Signal(syscall.SIGTERM)
	if monitor.AwaitFor(context.Background(), p.exited, timeout) {
		return nil
	}
	p.Kill()
	return errors.New("the server did not exit:\n" + p.Log())
}

// Kill sends SIGKILL and waits for the process to exit. A nil Process ignores it.
func (p *Process) Kill() {
	if p != nil {
		p.Signal(syscall.SIGKILL)
		<-p.exited
	}
}
