// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// nativeFactory opens endpoints of this transport, without a host.
type nativeFactory struct{}

type nativePeer struct {
	*fixture
	kind string
	stop context.CancelFunc
	done sync.WaitGroup

	mu    sync.Mutex
	texts []string // received messages that take has not returned yet
	link  pluginapi.LinkState
	from  core.Message
}

var patterns = map[string]string{
	"PUSH": settings.PatternQueue, "PULL": settings.PatternQueue, "PUB": settings.PatternFanOut, "SUB": settings.PatternFanOut,
	"DEALER": settings.PatternRPC, "ROUTER": settings.PatternRPC,
}

func (nativeFactory) open(t *testing.T, kind string, w peerOptions) testPeer {
	t.Helper()
	name := w.prefix
	if name == "" {
		name = "any"
	}
	set := settings.Settings{Pattern: patterns[kind], Bind: w.bind, Connect: w.connect, PeerWait: longestWait}
	reads := slices.Contains([]string{"PULL", "SUB", "ROUTER"}, kind)
	var u pluginapi.Usage
	if reads {
		u = reading(name)
	}
	e := &nativePeer{fixture: connect(t, set, u), kind: kind}
	ctx, cancel := context.WithCancel(e.ctx)
	e.stop = sync.OnceFunc(func() {
		cancel()
		e.end()
		e.done.Wait()
	})
	t.Cleanup(e.stop)
	e.conn.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.link = s
	})
	if reads {
		s := e.subscribe(name)
		e.done.Go(func() { e.collect(ctx, s) })
	}
	return e
}

// collect records messages until the subscription ends.
func (e *nativePeer) collect(ctx context.Context, s pluginapi.Subscription) {
	for {
		batch, err := s.Receive(ctx, servicetest.AmpleRoom)
		for _, d := range batch.Deliveries {
			m := d.Message.Clone()
			if e.kind == "ROUTER" { // keep reply-to for the reply, but hide its random value from the test
				e.mu.Lock()
				e.from = m
				e.mu.Unlock()
				m.Headers = slices.DeleteFunc(slices.Clone(m.Headers), func(h core.Header) bool { return h.Name == "reply-to" })
			}
			e.record(servicetest.Text(m.Name, m.Payload, m.Headers))
		}
		if batch.Memory != nil {
			batch.Memory.Release()
		}
		if err != nil {
			if !errors.Is(err, context.Canceled) && !errors.Is(err, io.EOF) {
				e.record(err.Error())
			}
			return
		}
	}
}

func (e *nativePeer) record(text string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.texts = append(e.texts, text)
}

// take removes and returns up to n received messages.
func (e *nativePeer) take(n int) []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	n = min(n, len(e.texts))
	texts := e.texts[:n:n]
	e.texts = e.texts[n:]
	return texts
}

func (e *nativePeer) put(name, payload string, headers ...string) {
	e.t.Helper()
	m := servicetest.Message(name, payload, headers...)
	switch e.kind {
	case "DEALER":
		e.done.Go(func() {
			reply, err := e.conn.(pluginapi.Requester).Request(e.ctx, m)
			if err != nil {
				e.record("failed: " + err.Error())
				return
			}
			e.record(servicetest.Text(reply.Name, reply.Payload, reply.Headers))
		})
		return
	case "ROUTER":
		e.mu.Lock()
		to, _ := e.from.Headers.Get("reply-to")
		e.mu.Unlock()
		m.Message.Name = string(to)
	}
	waittest.Until(e.t, "a subscriber matches "+name, func() bool {
		r := e.publish(m)[0]
		if r.Status != pluginapi.ReceiptConfirmed {
			e.t.Fatalf("published %s: %v", payload, r.Fault)
		}
		return !r.Unrouted
	})
}

func (e *nativePeer) got(n int) []string {
	e.t.Helper()
	var texts []string
	waittest.Until(e.t, "the messages arrive", func() bool {
		texts = append(texts, e.take(n-len(texts))...)
		return len(texts) == n
	})
	return texts
}

// rest returns the remaining messages once none has arrived for 150 ms.
func (e *nativePeer) rest() []string {
	e.t.Helper()
	const quiet = 150 * time.Millisecond
	var texts []string
	last := time.Now()
	waittest.Until(e.t, "no more messages arrive", func() bool {
		if more := e.take(1 << 30); len(more) > 0 {
			texts, last = append(texts, more...), time.Now()
		}
		return time.Since(last) >= quiet
	})
	return texts
}

func (e *nativePeer) awaitDisconnect() {
	e.t.Helper()
	waittest.Until(e.t, "the disconnect is noticed", func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return e.link.Reason != ""
	})
}

func (e *nativePeer) close() { e.stop() }
