// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// line is one line of a log.
type line map[string]any

// text returns an attribute, or "" if it is missing.
func (l line) text(key string) string {
	v, ok := l[key]
	if !ok {
		return ""
	}
	return fmt.Sprint(v)
}

// logBuffer collects JSON log lines. It parses them lazily, because tests read few of
// them.
type logBuffer struct {
	mu      sync.Mutex
	text    bytes.Buffer
	entries []entry
	indexed int // how many bytes of text have been split into entries
}

// entry locates one line in logBuffer.text.
type entry struct {
	from, to int
	parsed   bool
	line     line // nil if the line is not JSON
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text.Write(p)
	for {
		n := bytes.IndexByte(b.text.Bytes()[b.indexed:], '\n')
		if n < 0 {
			return len(p), nil
		}
		b.entries = append(b.entries, entry{from: b.indexed, to: b.indexed + n})
		b.indexed += n + 1
	}
}

// withCode returns the log lines that have the given code and, if one is given, the subscription name.
func (b *logBuffer) withCode(code, subscription string) []line {
	return b.filter(strconv.Quote(code), func(l line) bool {
		return l.text("code") == code && (subscription == "" || l.text("subscription") == subscription)
	})
}

// filter returns the lines that contain word and satisfy ok.
func (b *logBuffer) filter(word string, ok func(line) bool) []line {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []line
	for i := range b.entries {
		e := &b.entries[i]
		raw := b.text.Bytes()[e.from:e.to]
		if word != "" && !bytes.Contains(raw, []byte(word)) {
			continue
		}
		if !e.parsed {
			e.parsed = true
			_ = json.Unmarshal(raw, &e.line) // e.line stays nil if the line is not JSON
		}
		if e.line != nil && ok(e.line) {
			out = append(out, e.line)
		}
	}
	return out
}

// containing returns the lines of a level that contain all of words. An empty level
// matches any.
func (b *logBuffer) containing(level string, words ...string) []line {
	return b.filter(level, func(l line) bool {
		if level != "" && l.text("level") != level {
			return false
		}
		text := fmt.Sprint(map[string]any(l))
		for _, w := range words {
			if !strings.Contains(text, w) {
				return false
			}
		}
		return true
	})
}

// plugins returns the latest logged process ID of each endpoint's plugin.
func (b *logBuffer) plugins() map[string]int {
	pids := map[string]int{}
	for _, l := range b.filter(pluginStarted, func(l line) bool { return l.text("msg") == pluginStarted }) {
		if pid, ok := l["pid"].(float64); ok {
			pids[l.text("endpoint")] = int(pid)
		}
	}
	return pids
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// service is a host in the test's own process.
type service struct {
	*host.Host
	t    *testing.T
	log  *logBuffer
	stop context.CancelFunc
	done chan struct{}
	err  error // Run's result; valid once done is closed
}

// newService returns a service with a SQLite journal. A journal in opts replaces that one.
func newService(t *testing.T, opts ...host.Option) *service {
	t.Helper()
	return newServiceWithoutJournal(t, append(opts, host.WithServiceDefaults(servicetest.WithJournal(t)))...)
}

func newServiceWithoutJournal(t *testing.T, opts ...host.Option) *service {
	t.Helper()
	s := &service{t: t, log: &logBuffer{}, done: make(chan struct{})}
	logger := slog.New(slog.NewJSONHandler(s.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s.Host = host.New(slices.Concat([]host.Option{host.WithLogger(logger)}, longTimeouts(), opts)...)
	return s
}

// longTimeouts returns host options that tolerate a slow plugin on a busy machine.
func longTimeouts() []host.Option {
	return []host.Option{
		host.WithStartLimit(waittest.Timeout), host.WithConnectLimit(waittest.Timeout),
		host.WithHeartbeat(time.Second, int(waittest.Timeout/time.Second)),
	}
}

// start runs the host in the background. It is aborted when the test ends.
func (s *service) start() {
	s.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s.stop = cancel
	go func() {
		defer close(s.done)
		s.err = s.Run(ctx)
	}()
	s.t.Cleanup(func() {
		cancel()
		s.Abort()
		<-s.done
		if s.t.Failed() {
			s.t.Logf("the host's log:\n%s", tail(s.log.String()))
		}
	})
}

// tail returns the last 20,000 bytes of a log.
func tail(text string) string {
	const most = 20_000
	if len(text) > most {
		return "...\n" + text[len(text)-most:]
	}
	return text
}

// serve starts the host and waits until it is ready.
func (s *service) serve() {
	s.t.Helper()
	s.startUntil("the host is ready", s.Ready)
}

// serveWithoutPeers starts the host and waits for startup to finish, even if an endpoint is not connected.
func (s *service) serveWithoutPeers() {
	s.t.Helper()
	s.startUntil("the host serves", func() bool { return s.Health().State == host.StateServing })
}

func (s *service) startUntil(what string, done func() bool) {
	s.t.Helper()
	s.start()
	waittest.Until(s.t, what, func() bool {
		select {
		case <-s.done:
			s.t.Fatalf("the host failed to start: %v", s.err)
		default:
		}
		return done()
	})
}

// wait waits for Run to return, and returns its error.
func (s *service) wait() error {
	s.t.Helper()
	waittest.Receive(s.t, s.done)
	return s.err
}

// shutdown stops the host and expects no error.
func (s *service) shutdown() {
	s.t.Helper()
	s.stop()
	if err := s.wait(); err != nil {
		s.t.Errorf("the host ended with %v", err)
	}
}

// killPlugin sends SIGKILL to the latest plugin process of an endpoint.
func (s *service) killPlugin(endpoint string) {
	s.t.Helper()
	pid := s.log.plugins()[endpoint]
	if pid == 0 {
		s.t.Fatalf("no plugin of %s was started", endpoint)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		s.t.Fatal(err)
	}
}

// counters returns a subscription's counters.
func (s *service) counters(subscription string) host.Counters {
	s.t.Helper()
	for _, e := range s.Health().Endpoints {
		for _, sub := range e.Subscriptions {
			if sub.Name == subscription {
				return sub.Counters
			}
		}
	}
	s.t.Fatalf("there is no subscription %s", subscription)
	return host.Counters{}
}

// to returns a publisher for a destination on e.
func (s *service) to(e *host.Endpoint, name string) *host.Publisher[[]byte] {
	return host.To[[]byte](s.Host, e.To(name))
}

// record registers f as a subscription's handler, and records each run.
func (s *service) record(sub *host.Subscription, f func(m *host.Message[[]byte]) error, rules ...host.Rule) *tally {
	runs := &tally{}
	host.Handle(sub, func(_ context.Context, m *host.Message[[]byte]) error {
		runs.add(m)
		return f(m)
	}, rules...)
	return runs
}

func alwaysAck(*host.Message[[]byte]) error { return nil }

// tally records the attempt number of each handler run, by payload.
type tally struct {
	mu        sync.Mutex
	byPayload map[string][]uint64
}

func (r *tally) add(m *host.Message[[]byte]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPayload == nil {
		r.byPayload = map[string][]uint64{}
	}
	r.byPayload[string(m.Value)] = append(r.byPayload[string(m.Value)], m.Attempt())
}

func (r *tally) attempts(payload string) []uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.byPayload[payload])
}

func (r *tally) runs(payload string) int { return len(r.attempts(payload)) }

// total returns the number of runs and of distinct payloads.
func (r *tally) total() (runs, distinct int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, attempts := range r.byPayload {
		runs += len(attempts)
	}
	return runs, len(r.byPayload)
}
