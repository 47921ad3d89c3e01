// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package libzmq drives real libzmq sockets for interoperability tests. A [Peer] is a
// Python process that runs peer.py with pyzmq. Each [Socket] method sends it a JSON
// command, and it reports messages and monitor events as JSON lines.
package libzmq

import (
	"bufio"
	_ "embed" // for peer.py
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"testing"
	"time"
)

//go:embed peer.py
var script string

// timeout limits every wait for the peer. It is long enough for a busy machine.
const timeout = 2 * time.Minute

// maxLineSize limits a line of the script's output. It is large enough for a 64 MiB message in base64.
const maxLineSize = 128 << 20

// Peer is a process with libzmq sockets. Its methods and those of its sockets fail the
// test on error, so call them only from the test's goroutine.
type Peer struct {
	tb      testing.TB
	cmd     *exec.Cmd
	in      io.WriteCloser
	answers chan line
	exited  chan struct{}

	mu      sync.Mutex
	sockets map[string]*Socket
	opened  int
}

// line is one line of the script's output.
type line struct {
	Answer  bool     `json:"answer"`
	Error   string   `json:"error"`
	Address string   `json:"address"`
	Socket  string   `json:"socket"`
	Frames  [][]byte `json:"frames"`
	Event   string   `json:"event"`
}

// command is one line of the script's input.
type command struct {
	Do     string `json:"do"`
	Socket string `json:"socket,omitempty"`
	*Options
	Kind   string   `json:"kind,omitempty"`
	Frames [][]byte `json:"frames,omitempty"`
	Times  int      `json:"times,omitempty"`
	Limit  int64    `json:"limit,omitempty"`  // timeout of each send, in ms
	Linger int64    `json:"linger"`           // how long a close waits for unsent messages, in ms
	Quiet  int64    `json:"quiet,omitempty"`  // how long the peer must be idle for Drain, in ms
	Prefix string   `json:"prefix,omitempty"` // prefix to subscribe to; empty matches every message
}

// Python returns the path of an interpreter that has pyzmq, or fails the test. It
// prefers Debian's, because another one on PATH may not see the system package.
func Python(tb testing.TB) string {
	tb.Helper()
	path := python()
	if path == "" {
		tb.Fatal("no python3 here can import zmq, the binding of libzmq: run apt-get install python3-zmq")
	}
	return path
}

// python finds the interpreter once. It returns "" if none has pyzmq.
var python = sync.OnceValue(func() string {
	for _, path := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(path, "-c", "import zmq").Run() == nil {
			return path
		}
	}
	return ""
})

// Start starts a peer that is killed when the test ends.
func Start(tb testing.TB) *Peer {
	tb.Helper()
	p := &Peer{
		tb: tb, cmd: exec.Command(Python(tb), "-c", script),
		answers: make(chan line, 1), exited: make(chan struct{}), sockets: make(map[string]*Socket),
	}
	var err error
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		tb.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		tb.Fatal(err)
	}
	p.cmd.Stderr = tb.Output()
	if err := p.cmd.Start(); err != nil {
		tb.Fatal(err)
	}
	go p.read(out)
	tb.Cleanup(p.Kill)
	return p
}

func (p *Peer) read(out io.Reader) {
	defer close(p.exited)
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, maxLineSize)
	for lines.Scan() {
		var l line
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			p.tb.Errorf("cannot parse the peer's output %q", lines.Bytes())
			break
		}
		switch s := p.socket(l.Socket); {
		case l.Answer:
			p.answers <- l
		case s == nil: // the socket is unknown
		case l.Event != "":
			s.events.add(l.Event)
		default:
			s.received.add(l.Frames)
		}
	}
	_ = p.cmd.Wait() // the process is killed, so its exit status does not matter
}

func (p *Peer) socket(name string) *Socket {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sockets[name]
}

func (p *Peer) do(c command) (line, error) {
	p.tb.Helper()
	text, err := json.Marshal(c)
	if err != nil {
		p.tb.Fatal(err)
	}
	if _, err := p.in.Write(append(text, '\n')); err != nil {
		p.tb.Fatalf("%s: the peer is gone: %v", c.Do, err)
	}
	timer := time.NewTimer(2 * timeout)
	defer timer.Stop()
	select {
	case l := <-p.answers:
		if l.Error != "" {
			return l, fmt.Errorf("%s %s: %s", c.Do, c.Kind, l.Error)
		}
		return l, nil
	case <-p.exited:
		p.tb.Fatalf("%s: the peer has ended", c.Do)
	case <-timer.C:
		p.tb.Fatalf("%s: the peer does not answer", c.Do)
	}
	return line{}, nil
}

func (p *Peer) mustDo(c command) line {
	p.tb.Helper()
	l, err := p.do(c)
	if err != nil {
		p.tb.Fatal(err)
	}
	return l
}

// Kill kills the process and waits for it to exit. The kernel closes its connections.
func (p *Peer) Kill() {
	_ = p.cmd.Process.Kill() // fails only if the process has already exited
	<-p.exited
}
