// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/faulty"
	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// store is a directory of queues. Only one process can open it at a time.
type store struct {
	hostGone atomic.Bool // the host is gone, so verdicts are ignored

	mu          sync.Mutex
	dir         string
	lock        *os.File // the file that locks the directory; nil unless the store is open
	persistence *faulty.Persistence
	queues      map[string]*queue // open queues, by name
}

func newStore() *store { return &store{queues: map[string]*queue{}} }

// lockRetryInterval is how often to retry locking a directory that another process
// holds.
const lockRetryInterval = 5 * time.Millisecond

// open locks the directory. It waits for the lock, because the previous process may
// still be exiting.
func (s *store) open(ctx context.Context, dir string, persistence *faulty.Persistence) *pb.Fault {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return transientFault(unavailable, "connect: make the folder of the queues: %v", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return transientFault(unavailable, "connect: open the lock of %s: %v", dir, err)
	}
	if !persistence.NoLock {
		if fault := flock(ctx, f, dir); fault != nil {
			_ = f.Close()
			return fault
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dir, s.lock, s.persistence = dir, f, persistence
	return nil
}

// flock waits up to 10 seconds for the lock. It gives up shortly before the RPC's
// deadline, so that the response still arrives.
func flock(ctx context.Context, f *os.File, dir string) *pb.Fault {
	const margin, timeout = 100 * time.Millisecond, 10 * time.Second
	end := time.Now().Add(timeout)
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(end.Add(margin)) {
		end = deadline.Add(-margin)
	}
	retry := time.NewTicker(lockRetryInterval)
	defer retry.Stop()
	for {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, syscall.EWOULDBLOCK) && !errors.Is(err, syscall.EINTR):
			return fault(unavailable, "connect: lock %s: %v", dir, err)
		case time.Now().After(end):
			return transientFault(timedOut, "connect: another process has the queues in %s; end it, or give another dir", dir)
		}
		select {
		case <-retry.C:
		case <-ctx.Done():
			return fault(canceled, "connect: the call was cut short")
		}
	}
}

// acquire opens the named queue. The caller must call release, which closes the queue
// after its last user.
func (s *store) acquire(name string) (*queue, *pb.Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lock == nil {
		return nil, fault(closed, "the endpoint is closed")
	}
	q, ok := s.queues[name]
	if !ok {
		file := fmt.Sprintf("%x.queue", sha256.Sum256([]byte(name)))
		var err error
		if q, err = openQueue(filepath.Join(s.dir, file), name, s.persistence); err != nil {
			return nil, transientFault(unavailable, "open the queue %q: %v", name, err)
		}
		s.queues[name] = q
	}
	q.refs++
	return q, nil
}

func (s *store) release(q *queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q.refs--
	if q.refs == 0 {
		q.close()
		delete(s.queues, q.name)
	}
}

func (s *store) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.queues {
		q.close()
	}
	if s.lock != nil {
		_ = s.lock.Close()
		s.lock = nil
	}
}
