// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// pluginStarted is the host's log message for each plugin start.
const pluginStarted = "plugin process started"

// process is a host in a separate process: either this test binary or the longshore command.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	log    *logBuffer
	events chan event // used only if the process is this test binary
	ended  chan struct{}
}

// startProcess starts a command in its own process group.
func startProcess(t *testing.T, cmd *exec.Cmd, change func(*exec.Cmd)) *process {
	t.Helper()
	p := &process{t: t, cmd: cmd, log: &logBuffer{}, events: make(chan event, 10_000), ended: make(chan struct{})}
	cmd.Stderr = p.log
	cmd.WaitDelay = waittest.Timeout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if change != nil {
		change(cmd)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = cmd.Wait()
		close(p.ended)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // the process has already exited, unless the test failed
		<-p.ended
		if t.Failed() {
			t.Logf("the log of process %d:\n%s", cmd.Process.Pid, tail(p.log.String()))
		}
		p.expectPluginsExit()
	})
	return p
}

// startChild runs this test binary as a host.
func startChild(t *testing.T, c childConfig, change func(*exec.Cmd)) *process {
	t.Helper()
	c.Journal = filepath.Join(t.TempDir(), "journal.db")
	text, err := json.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), envChild+"="+string(text))
	cmd.ExtraFiles = []*os.File{w}
	p := startProcess(t, cmd, change)
	_ = w.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer r.Close()
		for lines := bufio.NewScanner(r); lines.Scan(); {
			var e event
			if json.Unmarshal(lines.Bytes(), &e) == nil {
				p.events <- e
			}
		}
		close(p.events)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-done
	})
	return p
}

// startProgram runs the command with a service file.
func startProgram(t *testing.T, file string, args []string, change func(*exec.Cmd)) *process {
	t.Helper()
	cmd := exec.Command(program(t), append([]string{"run", file, "--log-format", "json"}, args...)...)
	return startProcess(t, cmd, change)
}

// program returns the path of the longshore command, in a directory with its plugins.
func program(t *testing.T) string {
	t.Helper()
	memtest.Plugin(t)
	pipePlugin(t)
	return programtest.Path(t, "github.com/longshore-go/longshore/cmd/longshore")
}

func pipePlugin(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/pipe/longshore-transport-pipe")
}

// serviceFile writes a service file. It replaces $JOURNAL with the path of a new journal.
func serviceFile(t *testing.T, text string) string {
	t.Helper()
	return filetest.Temp(t, "service.yaml", strings.Replace(text, "$JOURNAL", strconv.Quote(filepath.Join(t.TempDir(), "journal.db")), 1))
}

// inYAML formats settings for a service file. It uses JSON, which is valid YAML.
func inYAML(t *testing.T, set settings.Settings) string {
	t.Helper()
	text, err := pluginapi.EncodeSettings(set)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// asMap converts settings for a childEndpoint.
func asMap(t *testing.T, set settings.Settings) map[string]any {
	t.Helper()
	var m map[string]any
	if err := json.Unmarshal([]byte(inYAML(t, set)), &m); err != nil {
		t.Fatal(err)
	}
	return m
}

// next waits for the next event of the given kind, and discards events of other kinds.
func (p *process) next(kind string) event {
	p.t.Helper()
	for {
		switch e := waittest.Receive(p.t, p.events); e.Kind {
		case kind:
			return e
		case "":
			p.t.Fatalf("the child ended before it reported %q", kind)
		}
	}
}

// awaitLog waits for a log line with the given attributes, which may include "msg".
func (p *process) awaitLog(attrs ...string) line {
	p.t.Helper()
	var found []line
	waittest.Until(p.t, fmt.Sprintf("the log has %q", attrs), func() bool {
		found = p.log.filter(attrs[1], func(l line) bool {
			for i := 0; i < len(attrs); i += 2 {
				if l.text(attrs[i]) != attrs[i+1] {
					return false
				}
			}
			return true
		})
		return len(found) > 0
	})
	return found[0]
}

// awaitReady waits until the host logs that it is ready.
func (p *process) awaitReady() { p.t.Helper(); p.awaitLog("msg", "host is ready") }

// signal sends a signal to the host alone.
func (p *process) signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// signalGroup sends a signal to the host's process group, as a terminal does.
func (p *process) signalGroup(s syscall.Signal) {
	p.t.Helper()
	if err := syscall.Kill(-p.cmd.Process.Pid, s); err != nil {
		p.t.Fatal(err)
	}
}

// kill sends the host SIGKILL and waits for its plugins to exit.
func (p *process) kill() {
	p.t.Helper()
	p.signal(syscall.SIGKILL)
	<-p.ended
	p.expectPluginsExit()
}

// status waits for the process to exit and returns its status, or -1 after a signal.
func (p *process) status() int {
	p.t.Helper()
	waittest.Receive(p.t, p.ended)
	p.expectPluginsExit()
	return p.cmd.ProcessState.ExitCode()
}

// terminate sends SIGTERM and checks that the process exits with status 0.
func (p *process) terminate() {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	if status := p.status(); status != 0 {
		p.t.Errorf("exit status %d after SIGTERM, want 0", status)
	}
}

func (p *process) plugins() map[string]int { return p.log.plugins() }

// expectPluginsExit checks that no plugin outlives its host.
func (p *process) expectPluginsExit() {
	p.t.Helper()
	for endpoint, pid := range p.plugins() {
		if !waittest.Within(waittest.Timeout, func() bool { return !childproc.Alive(pid) }) {
			p.t.Errorf("plugin %d of %s outlives its host", pid, endpoint)
		}
	}
}

// lineCount returns the number of lines in a file, or 0 if it is missing.
func lineCount(path string) int {
	text, _ := os.ReadFile(path)
	return strings.Count(string(text), "\n")
}
