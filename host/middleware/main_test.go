// SPDX-License-Identifier: Apache-2.0

package middleware_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// service is a host with one endpoint on a test broker.
type service struct {
	*hosttest.Service
	broker *hosttest.Broker
	host   *host.Host
	in     *host.Endpoint
}

// bubble creates a service in a synctest bubble, calls register to add its handlers, starts it, and runs test.
func bubble(t *testing.T, register func(s *service), test func(t *testing.T, s *service), opts ...host.Option) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := hosttest.NewBroker()
		s := &service{broker: b, host: host.New(append(opts, host.WithJournal(memjournal.New().Open("replica", nil)), windowtest.Automatic(b), hosttest.Logger(t))...)}
		s.in = s.host.Endpoint("in", host.Plugin{Name: "queues"}, nil)
		register(s)
		s.Service = hosttest.Start(t, s.host, b)
		test(t, s)
	})
}

// recorder collects lines of text. It is safe for concurrent use.
type recorder struct {
	mu    sync.Mutex
	lines []string
}

func (b *recorder) add(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lines = append(b.lines, fmt.Sprintf(format, args...))
}

func (b *recorder) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return fmt.Sprint(b.lines)
}

// recordResults is middleware that records each payload and the error that the next handler returned.
func (b *recorder) recordResults(next host.Next) host.Next {
	return func(ctx context.Context, m host.Incoming) error {
		err := next(ctx, m)
		b.add("%s: %v", m.Payload(), err)
		return err
	}
}

func wantText(t *testing.T, what fmt.Stringer, want string) {
	t.Helper()
	if got := what.String(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
