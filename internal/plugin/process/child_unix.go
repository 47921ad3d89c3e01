// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// minSpareFD is the lowest descriptor number used for temporary duplicates. It is well above descriptors 0 to 4,
// so that setting up the child's descriptors cannot overwrite a duplicate before exec.
const minSpareFD = 16

// child is a process that this package starts and reaps.
type child struct {
	pid      int
	ownGroup bool // the child leads its own process group

	mu     sync.Mutex
	killed bool // kill was called before the child was reaped
	reaped bool // the child was reaped, so its PID may have been reused
	exit   Exit

	done chan struct{} // closed when the child is reaped
}

// spawn executes a program. If stdio is set, the child receives those files as
// descriptors 3 and 4, and stays in the host's process group. In a group of its own it
// would be a background job, which is suspended when it reads from the terminal.
func spawn(p *program, env []string, stdio *Stdio) (*child, *pipes, error) {
	files, hostEnds, childEnds, err := makePipes(stdio)
	defer childEnds.close()
	if err != nil {
		hostEnds.close()
		return nil, nil, err
	}
	fd := -1
	if p.file != nil {
		// Before exec, ForkExec overwrites the descriptor after the highest one in files.
		if fd, err = dupFD(p.file, slices.Max(childEnds)+2); err != nil {
			hostEnds.close()
			return nil, nil, err
		}
		defer fds{fd}.close()
	}
	path, err := p.execPath(fd)
	if err != nil {
		hostEnds.close()
		return nil, nil, err
	}
	if p.file != nil && p.isScript() {
		// The interpreter reopens the script by descriptor, so the child must inherit
		// it.
		for len(files) < fd {
			files = append(files, ^uintptr(0)) // leave this descriptor closed in the child
		}
		files = append(files, uintptr(fd))
	}
	attr := &syscall.ProcAttr{Env: env, Files: files, Sys: procAttr(stdio == nil)}
	pid, err := forkExec(path, cmp.Or(p.linkedAs, p.path), attr)
	if err != nil {
		hostEnds.close()
		return nil, nil, err
	}
	c := &child{pid: pid, ownGroup: stdio == nil, done: make(chan struct{})}
	go c.reap()
	return c, hostEnds, nil
}

// forkExec starts a process, retrying briefly on "text file busy". That error occurs
// just after an executable was written, if a concurrent fork inherited the descriptor
// and still has it open.
func forkExec(path, name string, attr *syscall.ProcAttr) (int, error) {
	const tries, pause = 10, 20 * time.Millisecond
	for try := 1; ; try++ {
		pid, err := syscall.ForkExec(path, []string{name}, attr)
		if err == nil || try == tries || !errors.Is(err, unix.ETXTBSY) {
			return pid, err
		}
		time.Sleep(pause)
	}
}

type fds []int

func (l fds) close() {
	for _, fd := range l {
		_ = unix.Close(fd)
	}
}

// makePipes creates a child's pipes. It returns the child's descriptor table, the
// host's ends, and the descriptors that the host must close after the fork.
func makePipes(stdio *Stdio) (files []uintptr, hostEnds *pipes, childEnds fds, err error) {
	hostEnds = &pipes{}
	pass := func(f *os.File) error {
		fd, err := dupFD(f, minSpareFD)
		if err == nil {
			files = append(files, uintptr(fd))
			childEnds = append(childEnds, fd)
		}
		return err
	}
	in, stdin, err := os.Pipe()
	if err != nil {
		return nil, hostEnds, childEnds, err
	}
	defer func() { _ = in.Close() }()
	hostEnds.stdin = stdin
	stdout, out, err := os.Pipe()
	if err != nil {
		return nil, hostEnds, childEnds, err
	}
	defer func() { _ = out.Close() }()
	hostEnds.stdout = stdout
	stderr, errs, err := os.Pipe()
	if err != nil {
		return nil, hostEnds, childEnds, err
	}
	defer func() { _ = errs.Close() }()
	hostEnds.stderr = stderr

	for _, f := range []*os.File{in, out, errs} {
		_ = f.Fd() // Fd sets blocking mode, which programs expect of stdio
		if err := pass(f); err != nil {
			return nil, hostEnds, childEnds, err
		}
	}
	if stdio != nil {
		if err := errors.Join(pass(stdio.In), pass(stdio.Out)); err != nil {
			return nil, hostEnds, childEnds, err
		}
	}
	return files, hostEnds, childEnds, nil
}

// dupFD duplicates a descriptor to the number lowest or above. It avoids File.Fd, which would switch
// every user of the open file to blocking mode.
func dupFD(f *os.File, lowest int) (int, error) {
	conn, err := f.SyscallConn()
	if err != nil {
		return -1, err
	}
	fd := -1
	var dupErr error
	err = conn.Control(func(raw uintptr) {
		fd, dupErr = unix.FcntlInt(raw, unix.F_DUPFD_CLOEXEC, lowest)
	})
	return fd, errors.Join(err, dupErr)
}

// reap waits for the child to exit and collects its status. Before collecting it, reap
// kills the rest of the process group. Until then the child's PID, which is also the
// group ID, cannot be reused.
func (c *child) reap() {
	defer close(c.done)
	if !waitWithoutReaping(c.pid) {
		// The child may still be running. Wait without the lock, so that kill can
		// proceed.
		exit := waitExit(c.pid)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.exit, c.reaped = exit, true
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ownGroup {
		_ = unix.Kill(-c.pid, unix.SIGKILL)
	}
	c.exit, c.reaped = waitExit(c.pid), true
}

func waitExit(pid int) Exit {
	var status unix.WaitStatus
	for {
		_, err := unix.Wait4(pid, &status, 0, nil)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil: // already reaped elsewhere
			return Exit{Code: -1}
		case status.Signaled():
			return Exit{Code: -1, Signal: status.Signal()}
		default:
			return Exit{Code: status.ExitStatus()}
		}
	}
}

// kill kills the child's process group, or only the child if it shares the host's
// group. It does nothing once the child is reaped.
func (c *child) kill() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reaped {
		return
	}
	c.killed = true
	if c.ownGroup {
		_ = unix.Kill(-c.pid, unix.SIGKILL)
	} else {
		_ = unix.Kill(c.pid, unix.SIGKILL)
	}
}

// exitedOnItsOwn reports whether the child has exited for a reason other than kill.
func (c *child) exitedOnItsOwn() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reaped && (!c.killed || c.exit.Signal != unix.SIGKILL)
}

// result returns the exit status. It is valid once done is closed.
func (c *child) result() Exit {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exit
}
