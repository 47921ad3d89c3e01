// SPDX-License-Identifier: Apache-2.0

//go:build integration

package chaos

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

// replica is the process of a job, as the test sees it.
type replica struct {
	job
	*daemon.Server
	stopped bool // by the test
}

// startReplica returns without waiting for the replica to connect.
func startReplica(t *testing.T, j job, reports *os.File) *replica {
	t.Helper()
	config, err := json.Marshal(j)
	check(t, err)
	self, err := os.Executable()
	check(t, err)
	return &replica{job: j, Server: daemon.Start(t, func(s *daemon.Server) error {
		s.Command = func() *exec.Cmd {
			cmd := exec.Command(self)
			cmd.Env = append(cmd.Environ(), jobEnv+"="+string(config))
			cmd.ExtraFiles = []*os.File{reports}
			return cmd
		}
		s.Ready = func(context.Context) error { return nil }
		return nil
	})}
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
