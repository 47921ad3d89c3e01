// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// reapTimeout bounds the wait for a killed process, and then for go-plugin's cleanup.
// Only a process stuck in the kernel takes that long.
const reapTimeout = 5 * time.Second

func (s *spawnedBackend) pid() int              { return s.runner.currentChild().pid }
func (s *spawnedBackend) done() <-chan struct{} { return s.runner.currentChild().done }
func (s *spawnedBackend) exit() Exit            { return s.runner.currentChild().result() }
func (s *spawnedBackend) stderr() []string      { return s.runner.logs.tail.lines() }
func (s *spawnedBackend) kill()                 { s.runner.currentChild().kill() }

// shutdown closes the plugin's stdin, waits up to timeout and kills it. It returns once
// the process is reaped and go-plugin has cleaned up.
func (s *spawnedBackend) shutdown(ctx context.Context, timeout time.Duration) error {
	r := s.runner
	defer r.dir.remove()
	c := r.currentChild()
	if c != nil {
		_ = r.pipes.stdin.Close()
		monitor.AwaitFor(ctx, c.done, timeout)
		c.kill()
		if !monitor.AwaitFor(context.Background(), c.done, reapTimeout) {
			return fmt.Errorf("stop plugin process %d: still running %v after SIGKILL", c.pid, reapTimeout)
		}
	}
	r.handshake.close()
	if !s.closeClient() {
		return fmt.Errorf("close go-plugin client: timed out after %v", reapTimeout)
	}
	r.outputDone.Wait()
	return nil
}

// closeClient runs go-plugin's cleanup and reports whether it finished in time. The
// process must be dead, because go-plugin hangs on a suspended one.
func (s *spawnedBackend) closeClient() bool {
	done := make(chan struct{})
	go func() {
		s.client.Kill()
		close(done)
	}()
	return monitor.AwaitFor(context.Background(), done, reapTimeout)
}
