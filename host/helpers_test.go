// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// logBuffer collects a host's log output.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// lines returns the lines that contain all the words.
func (l *logBuffer) lines(words ...string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
lines:
	for line := range strings.Lines(l.b.String()) {
		for _, w := range words {
			if !strings.Contains(line, w) {
				continue lines
			}
		}
		out = append(out, strings.TrimSpace(line))
	}
	return out
}

// service is a host under test.
type service struct {
	*host.Host
	log   *logBuffer
	stop  context.CancelFunc
	done  chan error
	ended time.Time // valid after done
}

// stopTook returns the time from began until Run returned.
func (s *service) stopTook(began time.Time) time.Duration { return s.ended.Sub(began) }

// newService returns a host that logs to a logBuffer.
func newService(opts ...host.Option) *service {
	s := &service{log: &logBuffer{}, done: make(chan error, 1)}
	logger := slog.New(slog.NewTextHandler(s.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s.Host = host.New(append([]host.Option{host.WithLogger(logger)}, opts...)...)
	return s
}

// run starts the host. Test cleanup aborts it.
func (s *service) run(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s.stop = cancel
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err := s.Run(ctx)
		s.ended = time.Now()
		s.done <- err
	}()
	t.Cleanup(func() {
		cancel()
		s.Abort()
		<-ended
		if t.Failed() {
			t.Log("host's log:\n" + strings.Join(s.log.lines(), "\n"))
		}
	})
}

// serve runs the host until it is ready.
func (s *service) serve(t *testing.T) {
	t.Helper()
	s.run(t)
	waittest.Until(t, "the host is ready", func() bool {
		if s.Ready() {
			return true
		}
		if len(s.done) > 0 {
			t.Fatalf("the host does not start: %v", <-s.done)
		}
		return false
	})
}

// result waits for Run to return.
func (s *service) result(t *testing.T) error {
	t.Helper()
	return waittest.Receive(t, s.done)
}

// shutDown stops the host, which must end without an error.
func (s *service) shutDown(t *testing.T) {
	t.Helper()
	s.stop()
	if err := s.result(t); err != nil {
		t.Errorf("shutdown failed: %v", err)
	}
}

// attach adds an in-process endpoint backed by q.
func attach(h *host.Host, name string, q *queues) *host.Endpoint {
	return h.Endpoint(name, host.Plugin{InProcess: q}, nil)
}

// acks is a handler that acks.
func acks(context.Context, *host.Message[[]byte]) error { return nil }

// retries is a handler that asks for a retry.
func retries(context.Context, *host.Message[[]byte]) error { return host.Retry(nil) }

// startError runs the host, which must not start, and returns its findings.
func startError(t *testing.T, s *service) *host.StartError {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	err := s.Run(ctx)
	var se *host.StartError
	if !errors.As(err, &se) {
		t.Fatalf("got %v, want a *StartError", err)
	}
	return se
}

func dest(endpoint, name string) core.Destination {
	return core.Destination{Endpoint: endpoint, Name: name}
}
