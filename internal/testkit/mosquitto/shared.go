// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mosquitto

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// namespacePrefix is the prefix of each test's topics and client ids on a shared broker.
const namespacePrefix = "test-"

// Shared is one broker with Mosquitto's default limits for all tests of a package.
// The zero value is ready to use. TestMain must call Close.
type Shared struct {
	start  sync.Once
	broker *Broker
	tests  atomic.Int64
	logs   sync.Map // each test's *log, by the test's prefix
}

// For returns a test's view of the broker, which is started on first use. The view
// cannot be stopped or reconfigured.
//
// The view's Publish and Subscribe stay within a namespace, and its log has only the
// lines about that namespace. Other clients must pass their client ids and topics
// through [Broker.Name].
func (s *Shared) For(tb testing.TB) *Broker {
	tb.Helper()
	s.start.Do(func() { s.launch(tb) })
	if s.broker == nil {
		tb.Fatal("the shared broker did not start: see the first test that failed")
	}
	b := &Broker{log: newLog(tb), tb: tb, port: s.broker.port, prefix: fmt.Sprint(namespacePrefix, s.tests.Add(1), "/")}
	s.logs.Store(b.prefix, b.log)
	tb.Cleanup(func() {
		s.logs.Delete(b.prefix)
		b.logIfFailed()
	})
	return b
}

func (s *Shared) launch(tb testing.TB) {
	tb.Helper()
	// Nagle's algorithm would add 40 ms to many round trips.
	c := Config{DefaultLimits: true, Lines: []string{"set_tcp_nodelay true"}}
	b := &Broker{tb: tb, config: c, divert: s.divert}
	b.launch()
	s.broker = b
}

// divert moves a line to the log of the test that it names, and reports whether it did.
func (s *Shared) divert(line string) bool {
	_, rest, _ := strings.Cut(line, namespacePrefix)
	number, _, _ := strings.Cut(rest, "/")
	prefix := namespacePrefix + number + "/"
	l, ok := s.logs.Load(prefix)
	if ok {
		l.(*log).add(strings.ReplaceAll(line, prefix, ""))
	}
	return ok
}

// Close stops the broker if it was started.
func (s *Shared) Close() {
	if s.broker != nil {
		_ = s.broker.server.Close() // if the directory is left behind, the next test run removes it
	}
}

// Name adds the test's namespace to a client id, topic or filter. On a broker that is
// not shared, it returns the name unchanged.
func (b *Broker) Name(name string) string {
	if rest, ok := strings.CutPrefix(name, "$share/"); ok {
		group, filter, _ := strings.Cut(rest, "/")
		return "$share/" + group + "/" + b.prefix + filter
	}
	return b.prefix + name
}
