// SPDX-License-Identifier: Apache-2.0

package childproc

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"unsafe"

	"golang.org/x/sys/windows"
)

// KilledStatus is the exit status of a process that was killed. Shells report SIGKILL with the same number.
const KilledStatus = 137

// resumeProcess needs no handle of the first thread, which os/exec closes.
var resumeProcess = windows.NewLazySystemDLL("ntdll.dll").NewProc("NtResumeProcess")

// Group is a command with the processes that it starts. Ctrl-C and a closing console do not reach it.
type Group struct {
	cmd *exec.Cmd

	mu  sync.Mutex
	job windows.Handle // 0 before Start and after Kill
}

// NewGroup returns the group of a command that has not started. It sets cmd.SysProcAttr.
func NewGroup(cmd *exec.Cmd) *Group {
	cmd.SysProcAttr = Attributes()
	// The command must not start a child before it has joined the job.
	cmd.SysProcAttr.CreationFlags |= windows.CREATE_SUSPENDED
	return &Group{cmd: cmd}
}

// Start starts the command. If it succeeds, call Kill once the command has exited.
func (g *Group) Start() error {
	job, err := newJob()
	if err != nil {
		return err
	}
	g.mu.Lock()
	if err = g.cmd.Start(); err == nil {
		err = joinAndResume(job, g.cmd.Process)
	}
	if err == nil {
		g.job = job
	}
	g.mu.Unlock()
	if err == nil {
		return nil
	}
	_ = windows.CloseHandle(job)
	if g.cmd.Process != nil {
		_ = g.cmd.Process.Kill()
		_ = g.cmd.Wait()
	}
	return err
}

func joinAndResume(job windows.Handle, p *os.Process) (err error) {
	handleErr := p.WithHandle(func(process uintptr) {
		if err = windows.AssignProcessToJobObject(job, windows.Handle(process)); err != nil {
			err = fmt.Errorf("add the process to a job object: %w", err)
			return
		}
		if status, _, _ := resumeProcess.Call(process); status != 0 {
			err = fmt.Errorf("resume the process: %w", windows.NTStatus(status))
		}
	})
	return errors.Join(handleErr, err)
}

// Terminate kills the group, because Windows has no signal that asks a program to exit.
func (g *Group) Terminate() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job == 0 {
		return os.ErrProcessDone
	}
	return windows.TerminateJobObject(g.job, KilledStatus)
}

// Kill kills every process that is left in the group.
func (g *Group) Kill() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.job != 0 {
		_ = windows.TerminateJobObject(g.job, KilledStatus) // closing the job would give them the status 0
		_ = windows.CloseHandle(g.job)
		g.job = 0
	}
}

// BindChildren makes every process that this one starts from now on end with it.
func BindChildren() error {
	job, err := newJob() // stays open until this process ends
	if err != nil {
		return err
	}
	return windows.AssignProcessToJobObject(job, windows.CurrentProcess())
}

// newJob creates a job object whose processes are killed when its handle is closed.
func newJob() (windows.Handle, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0, fmt.Errorf("create a job object: %w", err)
	}
	limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	var pinner runtime.Pinner // the call takes the address as a number
	defer pinner.Unpin()
	pinner.Pin(limits)
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(limits)), uint32(unsafe.Sizeof(*limits)))
	if err != nil {
		_ = windows.CloseHandle(job)
		return 0, fmt.Errorf("set up a job object: %w", err)
	}
	return job, nil
}
