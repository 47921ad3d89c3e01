// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"bufio"
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// isMethod reports whether chunk starts with a frame for the given method of the AMQP queue class.
func isMethod(chunk []byte, method byte) bool {
	const header, classQueue = 7, 50
	return len(chunk) > header && bytes.HasPrefix(chunk[header:], []byte{0, classQueue, 0, method})
}

// startThrough starts a service that reads an empty queue through a proxy. The proxy calls the function change
// on each chunk of data, which may modify it.
func (f *fixture) startThrough(change func(chunk []byte)) (s *servicetest.Service, queue string, proxy *tcpproxy.Proxy) {
	queue = f.queue("q", "quorum")
	proxy = tcpproxy.Start(f.t, strings.TrimPrefix(string(f.set.URL), "amqp://"), func(from *bufio.Reader, _ string) ([]byte, int, error) {
		chunk := make([]byte, 4096)
		n, err := from.Read(chunk)
		change(chunk[:n])
		return chunk[:n], 0, err
	})
	f.set.URL = settings.URL("amqp://" + proxy.Address())
	s, in := f.service()
	s.Handle(in.Subscription(queue), servicetest.Always(nil))
	s.Start()
	return s, queue, proxy
}

func hasBacklog(s *servicetest.Service) bool {
	return s.Health().Endpoints[0].Subscriptions[0].Backlog != nil
}

// A cluster node in a minority answers no request that changes the topology. The proxy simulates that.
func TestTheServiceIsUnreadyWhileTheBrokerAppliesNoChange(t *testing.T) {
	const unbind = 50
	f := newFixture(t)
	outage, end := context.WithCancel(t.Context())
	defer end()
	s, _, proxy := f.startThrough(func(chunk []byte) {
		if isMethod(chunk, unbind) {
			<-outage.Done()
		}
	})
	s.Eventually("the service is unready", func() bool {
		return !s.Ready() && strings.Contains(s.Health().Endpoints[0].Reason, "majority") && !hasBacklog(s)
	})
	before := proxy.Accepted()
	proxy.Cut()
	s.Eventually("the plugin has tried two reconnects", func() bool {
		if s.Ready() {
			t.Fatal("a reconnect made the service ready")
		}
		return proxy.Accepted() > before+4
	})
	end()
	s.Eventually("the service is ready", s.Ready)
	s.Stop()
}

// A node that cannot reach a queue's leader reports zero messages and consumers. The proxy simulates that.
func TestAQueueWithoutALeaderIsDownAndHasNoBacklog(t *testing.T) {
	const declareOK, counts = 11, 8
	f := newFixture(t)
	outage, end := context.WithCancel(t.Context())
	defer end()
	s, queue, _ := f.startThrough(func(chunk []byte) {
		if isMethod(chunk, declareOK) && outage.Err() == nil {
			frameEnd := 7 + int(chunk[6]) // the frame is shorter than 256 bytes
			clear(chunk[frameEnd-counts : frameEnd])
		}
	})
	s.AwaitDown(queue, "may have no leader")
	if hasBacklog(s) {
		t.Error("the backlog is reported as known")
	}
	end()
	s.Eventually("the service is ready, with a backlog", func() bool { return s.Ready() && hasBacklog(s) })
	s.Stop()
}

// A quorum queue can lose the start or the cancellation of a consumer when its leader changes.
func TestWorkResumesWhenAChangeOfThePrefetchGetsNoAnswer(t *testing.T) {
	const messages, header = 200, 7
	basicCancel := []byte{0, 60, 0, 30}
	f := newFixture(t)
	var muted atomic.Bool
	s, queue, _ := f.startThrough(func(chunk []byte) {
		if len(chunk) > header && bytes.HasPrefix(chunk[header:], basicCancel) && !muted.Swap(true) {
			frameEnd := header + int(chunk[6])
			chunk[frameEnd-1] = 1 // set the no-wait flag, so that the broker sends no answer
		}
	})
	s.Eventually("the prefetch changes", func() bool {
		f.inject("", queue, numbered(messages)...)
		return muted.Load()
	})
	before := len(s.Runs())
	f.inject("", queue, numbered(messages)...)
	s.Eventually("further messages are handled", func() bool { return len(s.Runs()) >= before+messages })
	s.Cancel()
	s.ExpectCleanExit()
}
