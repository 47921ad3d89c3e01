// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

const (
	// Limits on the output kept from stdout and from stderr.
	maxRawLines     = 100
	maxRawLineBytes = 1 << 10
)

// rawProcess is a plugin process that the suite starts but never connects to. Cases use
// it to test the handshake and exit behavior.
type rawProcess struct {
	t         *Trial
	cmd       *exec.Cmd
	stdin     *os.File
	runDir    string // the value of LONGSHORE_RUN_DIR
	socketDir string // the value of PLUGIN_UNIX_SOCKET_DIR
	done      chan struct{}

	mu           sync.Mutex
	changed      chan struct{}
	stdout       []string
	stderr       []string
	stdoutClosed bool // stdout has reached EOF
}

// startRaw starts the plugin in a host's environment, with the given handshake cookie
// and protocol versions.
func (t *Trial) startRaw(cookie, versions string) *rawProcess {
	raw := &rawProcess{t: t, done: make(chan struct{}), changed: make(chan struct{})}
	dir, err := os.MkdirTemp(socketRoot(t.Dir), handshake.RunDirPrefix)
	if err != nil {
		t.abortf(fixEnvironment, "create the plugin's socket directory: %v", err)
	}
	t.cleanup(func() { _ = os.RemoveAll(dir) })
	raw.runDir, raw.socketDir = dir, filepath.Join(dir, "s")
	if err := os.Mkdir(raw.socketDir, 0o700); err != nil {
		t.abortf(fixEnvironment, "create the plugin's socket directory: %v", err)
	}
	raw.cmd = exec.Command(t.Subject.Path) //nolint:gosec,noctx // runs the plugin under test; kill stops it
	raw.cmd.Env = process.Environ(t.Subject.Env, append(t.listenEnv(),
		handshake.CookieKey+"="+cookie, handshake.EnvVersions+"="+versions, handshake.EnvSocketDir+"="+raw.socketDir,
	), raw.runDir)
	raw.cmd.SysProcAttr = ownGroup()
	raw.cmd.WaitDelay = time.Second // a child of the plugin may keep the pipes open
	if err := raw.start(); err != nil {
		t.abortf(fixStart, "execute the plugin: %v", err)
	}
	return raw
}

func (raw *rawProcess) start() error {
	in, stdin, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // the plugin has its own copy of the descriptor
	raw.cmd.Stdin, raw.stdin = in, stdin
	out, pluginOut := io.Pipe()
	errs, pluginErr := io.Pipe()
	raw.cmd.Stdout, raw.cmd.Stderr = pluginOut, pluginErr
	if err := raw.cmd.Start(); err != nil {
		_ = stdin.Close()
		return err
	}
	var readers sync.WaitGroup
	readers.Go(func() { raw.readLines(out, &raw.stdout, true) })
	readers.Go(func() { raw.readLines(errs, &raw.stderr, false) })
	go func() {
		_ = raw.cmd.Wait() // cases read the status from ProcessState
		_ = pluginOut.Close()
		_ = pluginErr.Close()
		readers.Wait()
		close(raw.done)
	}()
	raw.t.cleanup(raw.kill)
	return nil
}

// readLines reads nonempty lines and appends them to *lines. It truncates long lines.
func (raw *rawProcess) readLines(from io.Reader, lines *[]string, stdout bool) {
	r := bufio.NewReaderSize(from, maxRawLineBytes)
	update := func(f func()) {
		raw.mu.Lock()
		defer raw.mu.Unlock()
		f()
		close(raw.changed)
		raw.changed = make(chan struct{})
	}
	atLineStart := true // the next read starts a new line
	for {
		line, err := r.ReadSlice('\n')
		startsLine := atLineStart
		atLineStart = !errors.Is(err, bufio.ErrBufferFull)
		if text := strings.TrimSpace(string(line)); startsLine && text != "" {
			update(func() {
				if len(*lines) < maxRawLines {
					*lines = append(*lines, text)
				}
			})
		}
		if err != nil && atLineStart {
			if stdout {
				update(func() { raw.stdoutClosed = true })
			}
			return
		}
	}
}

func (raw *rawProcess) nextChange() <-chan struct{} {
	raw.mu.Lock()
	defer raw.mu.Unlock()
	return raw.changed
}

// waitExit reports whether the process exits within the timeout.
func (raw *rawProcess) waitExit(timeout time.Duration) bool {
	return monitor.AwaitFor(raw.t.Ctx, raw.done, timeout)
}

// kill kills the process group, unless the plugin has already exited.
func (raw *rawProcess) kill() {
	_ = raw.stdin.Close()
	select {
	case <-raw.done:
	default:
		killGroup(raw.cmd.Process)
		<-raw.done
	}
}

// awaitHandshake returns the fields of the handshake line. It returns nil if stdout
// closes or Subject.Wait passes first.
func (raw *rawProcess) awaitHandshake() []string { return raw.handshakeWithin(raw.t.Subject.Wait) }

func (raw *rawProcess) handshakeWithin(timeout time.Duration) []string {
	ctx, cancel := context.WithTimeout(raw.t.Ctx, timeout)
	defer cancel()
	var fields []string
	eventually(ctx, raw.nextChange, func() bool {
		raw.mu.Lock()
		defer raw.mu.Unlock()
		fields = findHandshake(raw.stdout)
		return fields != nil || raw.stdoutClosed
	})
	return fields
}

// findHandshake returns the fields of the first line that looks like a handshake, or
// nil.
func findHandshake(lines []string) []string {
	for _, l := range lines {
		fields := strings.Split(l, "|")
		if len(fields) >= 4 && (fields[2] == "unix" || fields[2] == "tcp") {
			return fields
		}
	}
	return nil
}

func (raw *rawProcess) output() (stdout, stderr []string) {
	raw.mu.Lock()
	defer raw.mu.Unlock()
	return append([]string(nil), raw.stdout...), append([]string(nil), raw.stderr...)
}

func (raw *rawProcess) exitStatus() string { return raw.cmd.ProcessState.String() }

// describeOutput formats the output for a failure message.
func (raw *rawProcess) describeOutput() string {
	stdout, stderr := raw.output()
	return fmt.Sprintf("standard output: %s; standard error: %s", quoteLines(stdout), quoteLines(stderr))
}

func quoteLines(lines []string) string {
	if len(lines) == 0 {
		return "nothing"
	}
	return fmt.Sprintf("%q", abbreviate(lines))
}

// checkExitOnEOF closes stdin and checks that the plugin cleans up and exits normally.
func (raw *rawProcess) checkExitOnEOF() {
	children := findProcesses(spawnedProcesses(raw.cmd.Process.Pid)...)
	_ = raw.stdin.Close()
	since := time.Now()
	if limit := scaleByLoad(exitTimeout); !raw.waitExit(limit) {
		raw.t.abortf(fixExit, "the plugin did not exit within %v of stdin closing", limit)
	}
	raw.t.expectExit(children, since)
	if status, ok := raw.cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		raw.t.failf(fixExit, "the plugin died from a signal (%v) when stdin closed; it must exit normally", status.Signal())
	}
	if _, err := os.Stat(raw.runDir); err == nil {
		raw.t.failf(fixExit, "the plugin exited without removing LONGSHORE_RUN_DIR")
	}
}
