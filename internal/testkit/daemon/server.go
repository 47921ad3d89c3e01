// SPDX-License-Identifier: Apache-2.0

// Package daemon runs brokers and databases for tests, each on loopback ports and in a
// directory of its own.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/freeport"
)

// Setup prepares one kind of server. It writes the configuration to s.Dir, and sets
// s.Command, s.Ready and usually s.URL.
//
// If the command sets Stdout, that writer gets a copy of both output streams. If it sets
// SysProcAttr, it must start from childproc.Attributes.
type Setup func(s *Server) error

// Server is a server program that keeps its ports and its data across restarts.
type Server struct {
	Dir     string
	URL     string                      // the value for the transport's url or brokers setting
	Command func() *exec.Cmd            // returns the command, which must run the server directly so that signals reach it
	Ready   func(context.Context) error // returns nil once the server serves clients
	Process *Process                    // the most recently started process

	cleanups []func() error
}

// New prepares a server and starts it. The caller must call Close.
func New(setup Setup) (*Server, error) {
	dir, err := tempDir()
	if err != nil {
		return nil, err
	}
	s := &Server{Dir: dir}
	s.OnClose(func() error { return os.RemoveAll(dir) })
	if err = setup(s); err == nil {
		err = s.Start()
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Start starts a server that runs until the test ends. If the test fails, the server's output is logged.
func Start(tb testing.TB, setup Setup) *Server {
	tb.Helper()
	s, err := New(setup)
	if err != nil {
		tb.Fatal(err)
	}
	s.closeWith(tb)
	return s
}

func (s *Server) closeWith(tb testing.TB) {
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Logf("server log:\n%s", s.Process.Log())
		}
		if err := s.Close(); err != nil {
			tb.Error(err)
		}
	})
}

// Port reserves a port on 127.0.0.1 until Close.
func (s *Server) Port() (int, error) {
	port, release, err := freeport.Reserve()
	if err == nil {
		s.OnClose(release)
	}
	return port, err
}

// OnClose adds a function for Close to call. The last one added runs first.
func (s *Server) OnClose(f func() error) { s.cleanups = append(s.cleanups, f) }

// Start runs the server and waits until it is ready. Call it after Process.Stop or
// Process.Kill to restart the server.
func (s *Server) Start() error {
	p, err := launch(s.Command(), s.logPath())
	if err != nil {
		return err
	}
	s.Process = p
	return p.await(s.Ready)
}

func (s *Server) logPath() string { return filepath.Join(s.Dir, "server.log") }

// Output returns all output of the latest run.
func (s *Server) Output() string {
	text, _ := os.ReadFile(s.logPath()) // a missing file means no output
	return string(text)
}

// HasLogged returns a function for s.Ready that succeeds once the output contains text.
func (s *Server) HasLogged(text string) func(context.Context) error {
	return func(context.Context) error {
		if !strings.Contains(s.Output(), text) {
			return fmt.Errorf("it has not logged %q", text)
		}
		return nil
	}
}

// Close kills the server and deletes its directory.
func (s *Server) Close() (err error) {
	s.Process.Kill()
	for _, cleanup := range slices.Backward(s.cleanups) {
		err = errors.Join(err, cleanup())
	}
	s.cleanups = nil
	return err
}

// Shared is a server that starts on first use and serves all tests of a package. They
// must not restart it, and each must use its own topics.
type Shared struct {
	Setup Setup

	once   sync.Once
	server *Server
	err    error
}

// Server returns the running server.
func (s *Shared) Server(tb testing.TB) *Server {
	tb.Helper()
	s.once.Do(func() { s.server, s.err = New(s.Setup) })
	if s.err != nil {
		tb.Fatal(s.err)
	}
	return s.server
}

// Close ends the server, if it was started. Pass it to leaktest.Run in TestMain.
func (s *Shared) Close() {
	if s.server != nil {
		_ = s.server.Close() // the next run removes any leftover directory
	}
}
