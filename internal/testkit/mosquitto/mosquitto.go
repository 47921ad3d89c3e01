// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package mosquitto runs Mosquitto, the MQTT broker, and its command line clients
// for tests. Most tests use a [Shared] broker. A test that restarts or configures
// the broker calls [Start].
package mosquitto

import (
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const installHint = "run apt-get install mosquitto mosquitto-clients"

// This package's clients log in as kitUser if the broker has users or an ACL.
const (
	kitUser     = "kit"
	kitPassword = "kit"
)

// Config configures a broker. The zero value admits every client, persists nothing, and
// does not limit queued or in-flight messages.
type Config struct {
	// Lines are appended to the configuration file. They can set global options and
	// options of the broker's only listener. A numeric option overrides this package's
	// value.
	Lines []string
	// Persistent keeps sessions and messages across Stop and Start.
	Persistent bool
	// Users maps names to passwords. If it is set, other clients are refused.
	Users map[string]string
	// ACL holds the lines of the access list. Anything it does not allow is refused.
	ACL []string
	// TLS enables TLS, with a certificate for localhost and 127.0.0.1.
	TLS bool
	// ClientCertificates requires clients to present Broker.Certificate. It needs TLS.
	ClientCertificates bool
	// Quiet turns off packet logging, for load tests.
	Quiet bool
	// DefaultLimits keeps Mosquitto's own limits on queued and in-flight messages.
	// Tests of message loss set it, because users run with those limits.
	DefaultLimits bool
}

// Broker is a Mosquitto process that stops with the test. Its methods fail the test on
// error, so call them only from the test's goroutine.
type Broker struct {
	*log

	tb        testing.TB
	config    Config
	server    *daemon.Server
	port      int
	tls       *certificates
	nameCount atomic.Int64 // counter for the names that uniqueName generates

	prefix string                 // this test's namespace on a shared broker
	divert func(line string) bool // moves a shared broker's log line to a test's own log; see Shared.divert
}

// Start starts a broker and waits until it is ready. It fails the test if Mosquitto is
// not installed.
func Start(tb testing.TB, c Config) *Broker {
	tb.Helper()
	b := &Broker{tb: tb, config: c}
	b.launch()
	tb.Cleanup(func() {
		if err := b.server.Close(); err != nil {
			tb.Error(err)
		}
		b.logIfFailed()
	})
	return b
}

// launch starts the broker for the first time. The caller must close b.server.
func (b *Broker) launch() {
	b.tb.Helper()
	program := findProgram(b.tb, "mosquitto")
	_, err := daemon.New(func(s *daemon.Server) (err error) {
		b.server = s
		if b.port, err = s.Port(); err != nil {
			return err
		}
		b.Configure(b.config)
		s.Command = func() *exec.Cmd {
			b.log = newLog(b.tb)
			cmd := exec.Command(program, "-c", filepath.Join(s.Dir, "mosquitto.conf"))
			cmd.Stdout = &logWriter{log: b.log, divert: b.divert}
			return cmd
		}
		s.Ready = s.HasLogged(" running\n") // the end of "mosquitto version X running"
		return nil
	})
	if err != nil {
		b.tb.Fatal(err)
	}
	b.exited = b.server.Process.Exited()
}

// Configure sets the configuration for the next [Broker.Start].
func (b *Broker) Configure(c Config) {
	b.tb.Helper()
	b.config = c
	if c.TLS && b.tls == nil {
		b.RenewCertificates()
	}
	b.writeFile("mosquitto.conf", b.configLines()...)
}

// findProgram returns the path of a Mosquitto program. Debian installs the broker in
// /usr/sbin, which is only on root's PATH.
func findProgram(tb testing.TB, name string) string {
	tb.Helper()
	for _, path := range []string{name, filepath.Join("/usr/sbin", name)} {
		if path, err := exec.LookPath(path); err == nil {
			return path
		}
	}
	tb.Fatalf("%s is missing: %s", name, installHint)
	return ""
}

func (b *Broker) configLines() []string {
	lines := []string{
		fmt.Sprintf("listener %d 127.0.0.1", b.port),
		"user root", // otherwise a broker started by root drops privileges and cannot read its directory
		"log_dest stderr", "log_timestamp false",
		fmt.Sprintf("persistence %t", b.config.Persistent),
	}
	if !b.config.DefaultLimits {
		lines = append(lines, "max_inflight_messages 0", "max_queued_messages 0")
	}
	if b.config.Persistent {
		lines = append(lines, "persistence_location "+b.server.Dir+"/")
	}
	for _, kind := range b.logTypes() {
		lines = append(lines, "log_type "+kind)
	}
	if len(b.config.ACL) > 0 {
		lines = append(lines, "acl_file "+b.writeFile("acl", append([]string{"user " + kitUser, "topic readwrite #"}, b.config.ACL...)...))
	}
	if b.requiresLogin() {
		lines = append(lines, "allow_anonymous false", "password_file "+b.writePasswords())
	} else {
		lines = append(lines, "allow_anonymous true")
	}
	if b.tls != nil {
		lines = append(lines, b.tls.configLines(b.config.ClientCertificates)...)
	}
	return append(lines, b.config.Lines...)
}

func (b *Broker) requiresLogin() bool { return len(b.config.Users) > 0 || len(b.config.ACL) > 0 }

func (b *Broker) logTypes() []string {
	if b.config.Quiet {
		return []string{"error", "warning", "notice", "information", "subscribe", "unsubscribe"}
	}
	return []string{"all"}
}

func (b *Broker) writePasswords() string {
	users := map[string]string{kitUser: kitPassword}
	maps.Copy(users, b.config.Users)
	path := filepath.Join(b.server.Dir, "passwords")
	args := []string{"-c", "-b", path}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if out, err := exec.Command(findProgram(b.tb, "mosquitto_passwd"), append(args, name, users[name])...).CombinedOutput(); err != nil {
			b.tb.Fatalf("write the passwords: %v: %s", err, out)
		}
		args = []string{"-b", path}
	}
	return path
}

func (b *Broker) writeFile(name string, lines ...string) (path string) {
	b.tb.Helper()
	path = filepath.Join(b.server.Dir, name)
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		b.tb.Fatal(err)
	}
	return path
}

// Start restarts a stopped broker with the same port and directory.
func (b *Broker) Start() {
	b.tb.Helper()
	if err := b.server.Start(); err != nil {
		b.tb.Fatal(err)
	}
	b.exited = b.server.Process.Exited()
}

// Stop shuts the broker down cleanly and waits for it to exit. It repeats the signal,
// because Mosquitto logs that it is running before it handles signals.
func (b *Broker) Stop() {
	b.tb.Helper()
	timer, retry := time.NewTimer(waittest.Timeout), time.NewTicker(100*time.Millisecond)
	defer timer.Stop()
	defer retry.Stop()
	for {
		b.server.Process.Signal(syscall.SIGTERM)
		select {
		case <-b.exited:
			return
		case <-retry.C:
		case <-timer.C:
			b.server.Process.Kill()
			b.tb.Fatalf("the broker did not exit:\n%s", b.log)
		}
	}
}

func (b *Broker) logIfFailed() {
	if b.tb.Failed() {
		_, _ = io.WriteString(b.tb.Output(), "the broker's log:\n"+b.String())
	}
}

// Server returns the broker's process and directory.
func (b *Broker) Server() *daemon.Server { return b.server }

// Port returns the broker's port.
func (b *Broker) Port() int { return b.port }

// Address returns host and port.
func (b *Broker) Address() string { return fmt.Sprintf("127.0.0.1:%d", b.port) }

// URL returns the address as a URL, without a user.
func (b *Broker) URL() string {
	if b.tls != nil {
		return "mqtts://" + b.Address()
	}
	return "mqtt://" + b.Address()
}

// CA returns the path of the CA certificate. It needs Config.TLS.
func (b *Broker) CA() string { return b.tls.ca }

// Certificate returns the paths of a client certificate and its key. It needs
// Config.TLS.
func (b *Broker) Certificate() (cert, key string) { return b.tls.client, b.tls.clientKey }

func (b *Broker) uniqueName(kind string) string {
	return fmt.Sprintf("kit-%s-%d", kind, b.nameCount.Add(1))
}

func (b *Broker) clientArgs(id string) []string {
	args := []string{"-V", "mqttv5", "-h", "127.0.0.1", "-p", fmt.Sprint(b.port), "-i", b.Name(id)}
	if b.requiresLogin() {
		args = append(args, "-u", kitUser, "-P", kitPassword)
	}
	if b.tls != nil {
		args = append(args, "--cafile", b.tls.ca)
		if b.config.ClientCertificates {
			args = append(args, "--cert", b.tls.client, "--key", b.tls.clientKey)
		}
	}
	return args
}
