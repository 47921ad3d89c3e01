// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"bufio"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const envJob = "LONGSHORE_TEST_JOB" // the value of envHost for the host that shellMain starts

// shellMain imitates a shell on a terminal. It starts a host as a background job, and brings it to the
// foreground on SIGUSR1.
func shellMain() int {
	signal.Ignore(syscall.SIGTTOU)
	foreground := make(chan os.Signal, 1)
	signal.Notify(foreground, syscall.SIGUSR1)
	executable, err := os.Executable()
	if err != nil {
		return 2
	}
	job := exec.Command(executable)
	job.Env = append(os.Environ(), envHost+"="+os.Getenv(envJob))
	job.Stdin, job.Stdout, job.Stderr = os.Stdin, os.Stdout, os.Stderr
	job.ExtraFiles = []*os.File{os.NewFile(3, "events")}
	job.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := job.Start(); err != nil {
		return 2
	}
	group := job.Process.Pid
	go func() {
		<-foreground
		_ = unix.IoctlSetPointerInt(0, unix.TIOCSPGRP, group)
		_ = syscall.Kill(-group, syscall.SIGCONT)
	}()
	_ = job.Wait()
	return 0
}

// terminal is a pseudo-terminal that a test can type into and read from.
type terminal struct {
	t     *testing.T
	ptmx  *os.File
	tty   *os.File
	lines chan string
}

func openTerminal(t *testing.T) *terminal {
	t.Helper()
	ptmx, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	m := &terminal{t: t, ptmx: ptmx, tty: tty, lines: make(chan string, 1024)}
	var reader sync.WaitGroup
	reader.Go(func() {
		lines := bufio.NewScanner(ptmx)
		for lines.Scan() {
			m.lines <- strings.TrimRight(lines.Text(), "\r")
		}
	})
	t.Cleanup(func() {
		_ = tty.Close()
		_ = ptmx.Close()
		reader.Wait()
	})
	return m
}

// attach makes c run in a new session, with m as its controlling terminal.
func (m *terminal) attach(c *exec.Cmd) {
	c.Stdin, c.Stdout = m.tty, m.tty
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
}

func (m *terminal) typeText(text string) {
	m.t.Helper()
	if _, err := m.ptmx.WriteString(text); err != nil {
		m.t.Fatal(err)
	}
}

// expect waits until the terminal shows the line want.
func (m *terminal) expect(want string) {
	m.t.Helper()
	for waittest.Receive(m.t, m.lines) != want {
	}
}

func (m *terminal) flags() int {
	m.t.Helper()
	flags, err := unix.FcntlInt(m.tty.Fd(), unix.F_GETFL, 0)
	if err != nil {
		m.t.Fatal(err)
	}
	return flags & unix.O_NONBLOCK // ignore other flags: macOS sets one after the first write
}

// In the foreground, a stdio plugin reads the terminal without changing its flags, and Ctrl-C shuts the
// host down gracefully.
func TestTerminalForeground(t *testing.T) {
	t.Parallel()
	m := openTerminal(t)
	before := m.flags()
	h := startHost(t, hostSetup{config: hostConfig{Stdio: true}, mode: "echo", attach: m.attach})
	up := h.next("up")
	m.typeText("hello\n")
	m.expect("echo hello")
	if got := m.flags(); got != before {
		t.Errorf("flags of the terminal: got %#x, want %#x", got, before)
	}
	m.typeText("\x03") // Ctrl-C signals both the host and the plugin
	h.exitsCleanly()
	if strings.Contains(strings.Join(h.seen, " "), "down") {
		t.Errorf("the plugin %d died first: %v", up.PID, h.seen)
	}
}

// A plugin that does not use stdio has its own process group, so Ctrl-C does not reach it.
func TestTerminalOfOtherPlugins(t *testing.T) {
	t.Parallel()
	m := openTerminal(t)
	h := startHost(t, hostSetup{attach: m.attach})
	up := h.next("up")
	if group, err := syscall.Getpgid(up.PID); err != nil || group != up.PID {
		t.Errorf("the plugin's group is %d, %v", group, err)
	}
	h.next("flow")
	m.typeText("\x03")
	h.exitsCleanly()
	if strings.Contains(strings.Join(h.seen, " "), "down") {
		t.Error("the plugin died first")
	}
}

// In the background, reading the terminal suspends the host and the plugin, like any job. Both resume in
// the foreground.
func TestTerminalBackground(t *testing.T) {
	t.Parallel()
	m := openTerminal(t)
	h := startHost(t, hostSetup{
		config: hostConfig{Stdio: true}, mode: "echo",
		attach: func(c *exec.Cmd) {
			m.attach(c)
			for i, v := range c.Env {
				if config, ok := strings.CutPrefix(v, envHost+"="); ok {
					c.Env[i] = envJob + "=" + config
				}
			}
			c.Env = append(c.Env, envHost+"=shell")
		},
	})
	up := h.next("up")
	group, err := syscall.Getpgid(up.PID)
	if err != nil || group == up.PID {
		t.Fatalf("the plugin's group is %d, %v: not the host's", group, err)
	}
	t.Cleanup(func() { _ = syscall.Kill(-group, syscall.SIGKILL) })
	m.typeText("hello\n")
	for _, pid := range []int{group, up.PID} {
		waittest.Until(t, "the job is stopped", func() bool { return state(pid) == "T" })
	}
	h.signal(syscall.SIGUSR1)
	m.expect("echo hello")
	m.typeText("again\n")
	m.expect("echo again")
	m.typeText("\x03")
	h.exitsCleanly()
	if strings.Contains(strings.Join(h.seen, " "), "down") {
		t.Errorf("the plugin was killed: %v", h.seen)
	}
}

// A signal to the process group reaches both the host and its stdio plugin. The plugin must keep running
// until the host has shut down.
func TestSignalToTheGroup(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]syscall.Signal{"TERM": syscall.SIGTERM, "INT": syscall.SIGINT} {
		t.Run(name, func(t *testing.T) {
			r, _ := pipe(t)
			h := startHost(t, hostSetup{config: hostConfig{Stdio: true}, mode: "echo", attach: func(c *exec.Cmd) { c.Stdin = r }})
			h.next("up")
			if err := syscall.Kill(-h.cmd.Process.Pid, s); err != nil {
				t.Fatal(err)
			}
			h.exitsCleanly()
			if strings.Contains(strings.Join(h.seen, " "), "down") {
				t.Errorf("the plugin died first: %v", h.seen)
			}
		})
	}
}
