// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

//go:embed standalone.conf
var baseConfig string

//go:embed log4j2.xml
var logConfig []byte

// Config configures a broker. The zero value admits every client.
type Config struct {
	// Lines are appended to the configuration file as "name=value", and override
	// earlier values.
	Lines []string
	// Tokens turns on authentication. Clients get a token from Broker.Token.
	Tokens bool
	// Authorize restricts roles to what Broker.Grant permits. It needs Tokens. The role
	// "admin" may do everything.
	Authorize bool
	// TLS enables TLS for Broker.URL, with a certificate for localhost and 127.0.0.1.
	TLS bool
	// Load tunes the JVM for benchmarks, at the cost of startup time and memory.
	Load bool
	// Archive is the file to which the JVM writes a class archive when the broker
	// stops.
	Archive string
}

// server is a broker's process, and the ports and directory that it keeps across
// restarts.
type server struct {
	config       Config
	dir          string
	servicePort  int
	tlsPort      int
	webPort      int
	bookiePort   int
	releasePorts []func() error
	secrets      *secrets
	process      *daemon.Process
	client       *http.Client

	brokerOnly bool // the process runs no storage server (bookie) of its own
}

// newServer prepares a broker in an existing directory, without starting it.
func newServer(c Config, dir string) (*server, error) {
	s := &server{config: c, dir: dir, client: &http.Client{Timeout: waittest.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}}
	var err error
	if s.secrets, err = newSecrets(filepath.Join(dir, "secrets")); err != nil {
		return nil, err
	}
	return s, os.WriteFile(filepath.Join(dir, "log4j2.xml"), logConfig, 0o600)
}

// start reserves ports and starts the broker for the first time.
func (s *server) start() error {
	if err := s.reservePorts(); err != nil {
		return err
	}
	return s.boot()
}

func (s *server) reservePorts() error {
	for _, port := range []*int{&s.servicePort, &s.tlsPort, &s.webPort, &s.bookiePort} {
		reserved, release, err := freeport.Reserve()
		if err != nil {
			return err
		}
		*port, s.releasePorts = reserved, append(s.releasePorts, release)
	}
	return nil
}

func (s *server) close() error {
	s.process.Kill()
	var errs []error
	for _, release := range s.releasePorts {
		errs = append(errs, release())
	}
	s.releasePorts = nil
	return errors.Join(errs...)
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

// boot starts the broker on its reserved ports and waits until it is ready.
func (s *server) boot() error {
	cmd, err := s.command()
	if err != nil {
		return err
	}
	if err := s.launch(cmd); err != nil {
		return err
	}
	return s.process.Await(s.ready)
}

func (s *server) launch(cmd *exec.Cmd) (err error) {
	s.process, err = daemon.Launch(cmd, s.path("log"))
	return err
}

// command writes the configuration file and returns the command that runs the broker.
func (s *server) command() (*exec.Cmd, error) {
	path := s.path("standalone.conf")
	if err := os.WriteFile(path, []byte(s.configuration()), 0o600); err != nil {
		return nil, err
	}
	cmd, err := javaCommand(s.config, s.dir)
	if err != nil {
		return nil, err
	}
	cmd.Dir = s.dir
	if s.brokerOnly {
		cmd.Args = append(cmd.Args, "org.apache.pulsar.PulsarBrokerStarter", "--broker-conf", path)
		return cmd, nil
	}
	cmd.Args = append(cmd.Args, "org.apache.pulsar.PulsarStandaloneStarter", "--config", path, "--no-functions-worker", "--no-stream-storage",
		"--metadata-dir", s.path("metadata"), "--bookkeeper-dir", s.path("bookkeeper"), "--bookkeeper-port", strconv.Itoa(s.bookiePort))
	return cmd, nil
}

func (s *server) configuration() string {
	lines := strings.Split(baseConfig, "\n")
	lines = append(lines, fmt.Sprintf("brokerServicePort=%d", s.servicePort), fmt.Sprintf("webServicePort=%d", s.webPort))
	lines = append(lines, s.secrets.configLines(s.config, s.tlsPort)...)
	lines = append(lines, s.config.Lines...) // the last value of a setting wins
	return strings.Join(lines, "\n") + "\n"
}

func (s *server) ready(ctx context.Context) error {
	// The broker creates this namespace as the last step of startup.
	err := s.admin(ctx, http.MethodGet, "namespaces/public/default", nil, nil)
	if err == nil {
		return s.checkStorage(ctx)
	}
	if s.brokerOnly {
		s.createDefaults(ctx)
	}
	return err
}

// checkStorage creates and deletes a topic, to check that storage works. A broker can
// answer requests before its storage server (bookie) is available.
func (s *server) checkStorage(ctx context.Context) error {
	topic := topicPath("public/default/longshore-kit")
	// Delete the topic even if creating it fails. A killed broker may have left it
	// behind, which would make every try fail.
	err := s.admin(ctx, http.MethodPut, topic, nil, nil)
	return errors.Join(err, s.admin(ctx, http.MethodDelete, topic+"?force=true", nil, nil))
}
