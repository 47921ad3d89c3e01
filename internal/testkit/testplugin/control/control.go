// SPDX-License-Identifier: Apache-2.0

// Package control lets a test pause a plugin process at a named step. The plugin calls
// [At], which connects to the test's [Server]. The test receives a [Breakpoint] from
// [Server.Next] and resumes it when it is ready.
package control

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/longshore-go/longshore/internal/testkit/localnet"
)

// Environment variables that configure the test plugin.
const (
	EnvMode    = "LONGSHORE_TEST_MODE"    // selects the misbehavior
	EnvControl = "LONGSHORE_TEST_CONTROL" // address of the Server
	EnvArg     = "LONGSHORE_TEST_ARG"     // the mode's argument
)

// Env returns the variables to pass on to plugins: those above, and GORACE.
func Env() []string { return []string{EnvMode, EnvControl, EnvArg, "GORACE"} }

// At reports a step to the server and blocks until the test resumes the plugin. Without
// a server it returns at once.
func At(step string) {
	address := os.Getenv(EnvControl)
	if address == "" {
		return
	}
	conn, err := localnet.Dial(context.Background(), address)
	if err != nil {
		return // the test is over
	}
	defer func() { _ = conn.Close() }()
	if _, err := fmt.Fprintf(conn, "%s %d\n", step, os.Getpid()); err != nil {
		return
	}
	_, _ = conn.Read(make([]byte, 1)) // the server closes the connection to resume
}

// Breakpoint is a plugin that is paused at a step.
type Breakpoint struct {
	Step string
	PID  int
	conn net.Conn
}

// Resume lets the plugin continue.
func (v *Breakpoint) Resume() { _ = v.conn.Close() }

// Server runs in the test's process, and receives the steps that plugins report.
type Server struct {
	Address string
	lis     net.Listener
	paused  chan *Breakpoint
	tasks   sync.WaitGroup

	mu   sync.Mutex
	hold func(step string) bool
	pids map[int]bool
}

// Listen starts a server as [localnet.Listen] does. Plugins pause only at the steps for which
// the callback returns true.
func Listen(path string, hold func(step string) bool) (*Server, error) {
	lis, err := localnet.Listen(path)
	if err != nil {
		return nil, err
	}
	s := &Server{Address: lis.Addr().String(), lis: lis, paused: make(chan *Breakpoint, 64), hold: hold, pids: map[int]bool{}}
	s.tasks.Go(s.accept)
	return s, nil
}

func (s *Server) accept() {
	for {
		conn, err := s.lis.Accept()
		if err != nil {
			return
		}
		s.tasks.Go(func() { s.handle(conn) })
	}
}

func (s *Server) handle(conn net.Conn) {
	line, err := bufio.NewReader(conn).ReadString('\n')
	step, number, ok := strings.Cut(strings.TrimSpace(line), " ")
	pid, parseErr := strconv.Atoi(number)
	if err != nil || parseErr != nil || !ok {
		_ = conn.Close()
		return
	}
	s.mu.Lock()
	s.pids[pid] = true
	hold := s.hold(step)
	s.mu.Unlock()
	if !hold {
		_ = conn.Close()
		return
	}
	select {
	case s.paused <- &Breakpoint{Step: step, PID: pid, conn: conn}:
	default:
		_ = conn.Close()
	}
}

// Next waits for a plugin to pause.
func (s *Server) Next(ctx context.Context) (*Breakpoint, error) {
	select {
	case v := <-s.paused:
		return v, nil
	case <-ctx.Done():
		return nil, errors.Join(errors.New("no plugin came to a step"), ctx.Err())
	}
}

// PIDs returns the process ids of all plugins that have reported a step.
func (s *Server) PIDs() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	var pids []int
	for pid := range s.pids {
		pids = append(pids, pid)
	}
	return pids
}

// Close stops the server and resumes the plugins that Next has not returned.
func (s *Server) Close() {
	_ = s.lis.Close()
	s.mu.Lock()
	s.hold = func(string) bool { return false }
	s.mu.Unlock()
	for {
		select {
		case v := <-s.paused:
			v.Resume()
		default:
			s.tasks.Wait()
			return
		}
	}
}
