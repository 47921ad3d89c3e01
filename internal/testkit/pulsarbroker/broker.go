// SPDX-License-Identifier: Apache-2.0

// Package pulsarbroker runs standalone Pulsar brokers for tests, each with its own
// loopback ports and directory. Most tests use a [Shared] broker. A test that restarts
// or configures the broker calls [Start].
//
// tools/pulsar.sh fetches Pulsar. The version is 4.0.7 because 4.0.8 and 4.1 do not
// resolve from Maven Central alone. The directories v3 and v5 have the poms of the
// other versions that the release check runs.
package pulsarbroker

import (
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
)

// Broker is one test's handle on a broker. Its methods are safe for concurrent use,
// except those that start or stop it. Most call tb.Fatal on error, which is valid only
// in the test's goroutine.
type Broker struct {
	tb testing.TB
	s  *server
}

// Start starts a broker that stops with the test, and waits until it is ready. It fails
// the test if Java or the jars are missing.
func Start(tb testing.TB, c Config) *Broker {
	tb.Helper()
	s := &server{config: c}
	daemon.Start(tb, s.setup)
	return &Broker{tb, s}
}

// Shared is one broker for all tests of a package, started on first use. The zero value
// is ready to use.
type Shared struct {
	Config Config

	once sync.Once
	s    *server
	err  error
}

// Main runs the tests from TestMain, stops the broker, checks for leaked goroutines and
// exits.
func (s *Shared) Main(m *testing.M) { os.Exit(s.Run(m)) }

// Run is like Main, but returns the exit code. It runs up to 8 tests in parallel,
// because they mostly wait.
func (s *Shared) Run(m *testing.M) int {
	paralleltest.AtMost(8)
	return leaktest.Run(m, s.close)
}

func (s *Shared) close() {
	if s.s != nil && s.err == nil {
		_ = s.s.daemon.Close() // if this fails, the next run removes the directory
	}
}

// Broker returns the shared broker. Each test must use its own topics.
func (s *Shared) Broker(tb testing.TB) *Broker {
	tb.Helper()
	s.once.Do(func() {
		s.s = &server{config: s.Config}
		_, s.err = daemon.New(s.s.setup)
	})
	if s.err != nil {
		tb.Fatal(s.err)
	}
	return &Broker{tb, s.s}
}

// Stop sends the broker SIGTERM and waits for it to exit. Recent acks can be lost;
// Unload a topic first to save them.
func (b *Broker) Stop() {
	b.tb.Helper()
	if err := b.s.daemon.Process.Stop(); err != nil {
		b.tb.Fatal(err)
	}
}

// Kill kills the broker and waits for it to exit.
func (b *Broker) Kill() { b.s.daemon.Process.Kill() }

// Start restarts a stopped or killed broker with the same ports and directory.
func (b *Broker) Start() {
	b.tb.Helper()
	if err := b.s.daemon.Start(); err != nil {
		b.tb.Fatal(err)
	}
}

// Server returns the broker's process and directory.
func (b *Broker) Server() *daemon.Server { return b.s.daemon }

// Address returns the host and port of the plaintext service, even if TLS is on.
func (b *Broker) Address() string { return fmt.Sprintf("127.0.0.1:%d", b.s.servicePort) }

// URL returns the service URL, which uses TLS if Config.TLS is set.
func (b *Broker) URL() string {
	if b.s.config.TLS {
		return fmt.Sprintf("pulsar+ssl://127.0.0.1:%d", b.s.tlsPort)
	}
	return "pulsar://" + b.Address()
}

// PlainURL returns the plaintext service URL, which works even if TLS is on.
func (b *Broker) PlainURL() string { return "pulsar://" + b.Address() }

// WebURL returns the URL of the admin API.
func (b *Broker) WebURL() string { return fmt.Sprintf("http://127.0.0.1:%d", b.s.webPort) }

// Token returns a token for a role.
func (b *Broker) Token(role string) string { return b.s.secrets.token(role) }

// CA returns the path of the CA certificate.
func (b *Broker) CA() string { return b.s.secrets.path("ca.pem") }

// Certificate returns the paths of a client certificate and its key.
func (b *Broker) Certificate() (cert, key string) {
	return b.s.secrets.path("client.pem"), b.s.secrets.path("client-key.pem")
}
