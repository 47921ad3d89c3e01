// SPDX-License-Identifier: Apache-2.0

package process

import (
	"cmp"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/text/term"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// hostShutdownLevel is the host's place in a system shutdown. Windows ends higher levels first, and starts every
// process at 0x280.
const hostShutdownLevel = 0x300

// child is a process that this package starts and waits for. It is in no job object of the host's, because it
// must flush after the host has died. The SDK makes the child's own children end with it.
type child struct {
	pid     int
	process *os.Process
	killed  atomic.Bool

	exit Exit          // valid once done is closed
	done chan struct{} // closed when the child has exited
}

// spawn executes a program. If stdio is set, the child inherits handles of those files. The open p.file keeps
// a verified program from being renamed or deleted meanwhile.
func spawn(p *program, env []string, stdio *Stdio) (_ *child, _ *pipes, err error) {
	if err := shutDownBeforeChildren(); err != nil {
		return nil, nil, fmt.Errorf("set the shutdown level: %w", err)
	}
	hostEnds, childEnds := &pipes{}, &pipes{}
	defer childEnds.close()
	defer func() {
		if err != nil {
			hostEnds.close()
		}
	}()
	if childEnds.stdin, hostEnds.stdin, err = childproc.InputPipe(); err != nil {
		return nil, nil, err
	}
	if hostEnds.stdout, childEnds.stdout, err = childproc.OutputPipe(); err != nil {
		return nil, nil, err
	}
	if hostEnds.stderr, childEnds.stderr, err = childproc.OutputPipe(); err != nil {
		return nil, nil, err
	}
	sys := childproc.Attributes()
	if stdio != nil {
		for _, f := range []*os.File{stdio.In, stdio.Out} {
			h, err := childproc.Duplicate(f, true)
			if err != nil {
				return nil, nil, fmt.Errorf("pass on standard input and output: %w", err)
			}
			defer func() { _ = windows.CloseHandle(h) }()
			sys.AdditionalInheritedHandles = append(sys.AdditionalInheritedHandles, syscall.Handle(h))
			if term.IsTerminal(f) {
				// Only processes of the same console can use it. The SDK catches that console's events.
				sys.CreationFlags = windows.CREATE_NEW_PROCESS_GROUP
			}
		}
		handles := sys.AdditionalInheritedHandles
		env = append(env, fmt.Sprintf("%s=%d,%d", handshake.EnvStdioHandles, handles[0], handles[1]))
	}
	attr := &os.ProcAttr{Env: env, Files: []*os.File{childEnds.stdin, childEnds.stdout, childEnds.stderr}, Sys: sys}
	process, err := os.StartProcess(p.path, []string{cmp.Or(p.linkedAs, p.path)}, attr)
	if err != nil {
		return nil, nil, err
	}
	c := &child{pid: process.Pid, process: process, done: make(chan struct{})}
	go c.wait()
	return c, hostEnds, nil
}

// shutDownBeforeChildren makes a reboot stop this process while its plugins still run, because it needs them to
// drain. It keeps a higher level that the program has chosen.
func shutDownBeforeChildren() error {
	var level, flags uint32
	if err := windows.GetProcessShutdownParameters(&level, &flags); err != nil {
		return err
	}
	return windows.SetProcessShutdownParameters(max(level, hostShutdownLevel), flags)
}

func (c *child) wait() {
	defer close(c.done)
	switch state, err := c.process.Wait(); {
	case err != nil:
		c.exit = Exit{Code: -1}
	case c.killed.Load() && state.ExitCode() == childproc.KilledStatus:
		c.exit = Exit{Code: -1, Signal: os.Kill}
	default:
		c.exit = Exit{Code: state.ExitCode()}
	}
}

// kill kills the child. It does nothing once the child has exited.
func (c *child) kill() {
	c.killed.Store(true)
	// Process.Kill would give it the status 1, which a plugin may also choose.
	_ = c.process.WithHandle(func(h uintptr) { _ = windows.TerminateProcess(windows.Handle(h), childproc.KilledStatus) })
}

// exitedOnItsOwn reports whether the child has exited for a reason other than kill.
func (c *child) exitedOnItsOwn() bool { return monitor.Closed(c.done) && c.exit.Signal == nil }

// result returns the exit status. It is valid once done is closed.
func (c *child) result() Exit {
	if !monitor.Closed(c.done) {
		return Exit{}
	}
	return c.exit
}
