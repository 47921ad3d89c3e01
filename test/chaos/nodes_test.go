// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"errors"
	"sync"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

// nodes controls the servers of a cluster. A node is identified by its index in urls.
type nodes interface {
	urls() []string
	shutDown(t *testing.T, node int)
	kill(t *testing.T, node int)
	freeze(t *testing.T, node int)
	// restore makes all nodes run again.
	restore(t *testing.T)
}

// daemons implements nodes for servers that are one process each, and elect a new leader themselves.
type daemons []*daemon.Server

func (d daemons) urls() (urls []string) {
	for _, node := range d {
		urls = append(urls, node.URL)
	}
	return urls
}

func (d daemons) shutDown(t *testing.T, node int) { check(t, d[node].Process.Stop()) }
func (d daemons) kill(_ *testing.T, node int)     { d[node].Process.Kill() }
func (d daemons) freeze(_ *testing.T, node int)   { d[node].Process.Signal(syscall.SIGSTOP) }

func (d daemons) restore(t *testing.T) {
	errs := make([]error, len(d))
	var starting sync.WaitGroup
	for i, node := range d {
		if hasExited(node) {
			starting.Go(func() { errs[i] = node.Start() }) // a node may wait for another
		} else {
			node.Process.Signal(syscall.SIGCONT)
		}
	}
	starting.Wait()
	check(t, errors.Join(errs...))
}

func hasExited(s *daemon.Server) bool {
	select {
	case <-s.Process.Exited():
		return true
	default:
		return false
	}
}
