// SPDX-License-Identifier: Apache-2.0

//go:build unix

package childproc

import (
	"os/exec"
	"syscall"
)

// Group is a command with the processes that it starts. Ctrl-C and a closing terminal do not reach it.
type Group struct{ cmd *exec.Cmd }

// NewGroup returns the group of a command that has not started. It sets cmd.SysProcAttr.
func NewGroup(cmd *exec.Cmd) *Group {
	cmd.SysProcAttr = Attributes()
	return &Group{cmd}
}

// Start starts the command. If it succeeds, call Kill once the command has exited.
func (g *Group) Start() error { return g.cmd.Start() }

// Terminate sends SIGTERM to the group.
func (g *Group) Terminate() error { return syscall.Kill(-g.cmd.Process.Pid, syscall.SIGTERM) }

// Kill kills every process that is left in the group.
func (g *Group) Kill() {
	_ = syscall.Kill(-g.cmd.Process.Pid, syscall.SIGKILL) // usually none is left
}

// BindChildren does nothing, because whoever started this process kills its group.
func BindChildren() error { return nil }
