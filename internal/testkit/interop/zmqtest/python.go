// SPDX-License-Identifier: Apache-2.0

//go:build integration

package zmqtest

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// prelude is prepended to every script.
const prelude = `
import os, sys, time, threading, zmq
ctx = zmq.Context()
arg = sys.argv[1:]
def say(*what):
    print(*what, flush=True)
def hear():
    line = sys.stdin.readline()
    if not line:
        os._exit(0)
    return line.rstrip("\n")
`

// Peer is a running script. Call its methods only from the test's goroutine.
type Peer struct {
	t      testing.TB
	cmd    *exec.Cmd
	in     io.WriteCloser
	lines  chan string
	exited chan struct{}

	mu     sync.Mutex
	stderr bytes.Buffer
}

// Python starts a script that is killed when the test ends. The script can use these
// predefined names:
//
//   - zmq is the pyzmq module, and ctx is a zmq.Context.
//   - arg is the list of arguments.
//   - say() prints a line, which [Peer.Line] returns.
//   - hear() returns the next line sent with [Peer.Say], and exits at the end of input.
func Python(t testing.TB, script string, args ...string) *Peer {
	t.Helper()
	p := &Peer{
		t: t, cmd: exec.Command(libzmq.Python(t), append([]string{"-c", prelude + script}, args...)...),
		lines: make(chan string, 4096), exited: make(chan struct{}),
	}
	p.cmd.Stderr = p
	var err error
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatalf("start pyzmq: %v", err)
	}
	go p.read(out)
	t.Cleanup(p.cleanup)
	return p
}

func (p *Peer) read(out io.Reader) {
	defer close(p.exited)
	s := bufio.NewScanner(out)
	s.Buffer(nil, 16<<20)
	for s.Scan() {
		p.lines <- s.Text()
	}
	close(p.lines)
	_ = p.cmd.Wait()
}

// Write collects the script's standard error.
func (p *Peer) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stderr.Write(b)
}

func (p *Peer) cleanup() {
	p.Kill()
	if p.t.Failed() && p.stderr.Len() > 0 {
		p.t.Logf("pyzmq: %s", &p.stderr)
	}
}

// Kill sends the script SIGKILL and waits for it to exit.
func (p *Peer) Kill() {
	_ = p.cmd.Process.Kill()
	for range p.lines {
	}
	<-p.exited
}

// Say sends a line to the script.
func (p *Peer) Say(line string) {
	p.t.Helper()
	if _, err := fmt.Fprintln(p.in, line); err != nil {
		p.t.Fatalf("say %q: %v", line, err)
	}
}

// Line waits for the script's next output line.
func (p *Peer) Line() string {
	p.t.Helper()
	timer := time.NewTimer(waittest.Timeout)
	defer timer.Stop()
	select {
	case line, ok := <-p.lines:
		if ok {
			return line
		}
		<-p.exited
		p.mu.Lock()
		defer p.mu.Unlock()
		p.t.Fatalf("the script has ended: %s", &p.stderr)
	case <-timer.C:
		p.t.Fatalf("the script printed nothing for %v", waittest.Timeout)
	}
	return ""
}

// TryLine returns the next output line if one is available, without waiting.
func (p *Peer) TryLine() (string, bool) {
	select {
	case line, ok := <-p.lines:
		return line, ok
	default:
		return "", false
	}
}

// Expect fails unless the script's next lines are these.
func (p *Peer) Expect(lines ...string) {
	p.t.Helper()
	for _, want := range lines {
		if got := p.Line(); got != want {
			p.t.Fatalf("the script printed %q, want %q", got, want)
		}
	}
}

// ExpectNoLine discards the unread output, and fails the test if a line of it starts
// with prefix.
func (p *Peer) ExpectNoLine(prefix string) {
	p.t.Helper()
	for line, ok := p.TryLine(); ok; line, ok = p.TryLine() {
		if strings.HasPrefix(line, prefix) {
			p.t.Errorf("the script printed the unexpected line %q", line)
		}
	}
}
