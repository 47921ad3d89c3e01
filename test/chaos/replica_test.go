// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// replica is the test's handle on a job's process.
type replica struct {
	job
	*daemon.Server
	stopped bool // the test has shut it down
}

// startReplica returns without waiting for the replica to connect. command is [exec.Command], or
// [netns.Host.Command] to run in a network namespace.
func startReplica(t *testing.T, j job, reports *os.File, command func(string, ...string) *exec.Cmd) *replica {
	t.Helper()
	config, err := json.Marshal(j)
	check(t, err)
	self, err := os.Executable()
	check(t, err)
	return &replica{job: j, Server: daemon.Start(t, func(s *daemon.Server) error {
		s.Command = func() *exec.Cmd {
			cmd := command(self)
			cmd.Env = append(cmd.Environ(), jobEnv+"="+string(config))
			cmd.ExtraFiles = []*os.File{reports}
			return cmd
		}
		s.Ready = func(context.Context) error { return nil }
		return nil
	})}
}

// listen returns a pipe for replicas, and passes their reports to record. stop waits for the last
// report, so the replicas must have exited.
func listen(t *testing.T, record func(report)) (reports *os.File, stop func()) {
	pipe, reports, err := os.Pipe()
	check(t, err)
	return reports, background(t, func(ctx context.Context) {
		defer pipe.Close()
		context.AfterFunc(ctx, func() { reports.Close() })
		for decoder := json.NewDecoder(pipe); decoder.More(); {
			var r report
			if err := decoder.Decode(&r); err != nil {
				t.Error(err)
				return
			}
			record(r)
		}
	})
}

// buildPlugin builds the transport plugin for a broker.
func buildPlugin(t *testing.T, b fmt.Stringer) host.Plugin {
	name := strings.TrimSuffix(strings.ToLower(b.String()), "queue")
	return host.Plugin{Name: name, Path: programtest.Path(t, "./plugins/"+name+"/longshore-transport-"+name)}
}

// freeze suspends the replica with its plugin, as when a virtual machine is suspended.
func (r *replica) freeze(t *testing.T, reports *timeline) (thaw func()) {
	signal := func(s syscall.Signal) {
		r.Process.Signal(s)
		if pid := reports.pluginPID(r.Name); pid != 0 {
			check(t, syscall.Kill(pid, s))
		}
	}
	signal(syscall.SIGSTOP)
	return func() { signal(syscall.SIGCONT) }
}

// hasFailed reports whether the replica has exited by itself, or has failed to shut down.
func (r *replica) hasFailed() bool {
	return hasExited(r.Server) && (!r.stopped || r.Process.ExitCode() != 0)
}

// stop shuts the replicas down together.
func stop(t *testing.T, replicas []*replica) {
	var stopping sync.WaitGroup
	for _, r := range replicas {
		if hasExited(r.Server) {
			continue
		}
		r.stopped = true
		stopping.Go(func() {
			if err := r.Process.Stop(); err != nil {
				t.Errorf("stop %s: %v", r.Name, err)
			}
		})
	}
	stopping.Wait()
}
