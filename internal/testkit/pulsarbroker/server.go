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
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

//go:embed standalone.conf
var baseConfig string

const configFile = "standalone.conf"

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

// server is a broker's process, and the ports and secrets that it keeps across restarts.
type server struct {
	config      Config
	daemon      *daemon.Server
	servicePort int
	tlsPort     int
	webPort     int
	bookiePort  int
	secrets     *secrets
	client      *http.Client

	brokerOnly bool // the process runs no storage server (bookie) of its own
}

// setup is the [daemon.Setup] of a broker.
func (s *server) setup(d *daemon.Server) error {
	if err := s.prepare(d); err != nil {
		return err
	}
	args := s.standaloneArgs()
	if s.brokerOnly {
		args = []string{"org.apache.pulsar.PulsarBrokerStarter", "--broker-conf", s.path(configFile)}
	}
	d.Ready = s.ready
	return setCommand(d, s.config, args...)
}

// prepare reserves the ports, and writes the secrets and the configuration file.
func (s *server) prepare(d *daemon.Server) (err error) {
	s.daemon = d
	s.client = &http.Client{Timeout: waittest.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, port := range []*int{&s.servicePort, &s.tlsPort, &s.webPort, &s.bookiePort} {
		if *port, err = d.Port(); err != nil {
			return err
		}
	}
	if s.secrets, err = newSecrets(s.path("secrets")); err != nil {
		return err
	}
	return os.WriteFile(s.path(configFile), []byte(s.configuration()), 0o600)
}

// setCommand makes d run a Java class in its directory. main is the class and its arguments.
func setCommand(d *daemon.Server, c Config, main ...string) error {
	command, err := javaCommand(c, d.Dir, main...)
	if err != nil {
		return err
	}
	d.Command = func() *exec.Cmd {
		cmd := command()
		cmd.Dir = d.Dir
		return cmd
	}
	return nil
}

func (s *server) path(name string) string { return filepath.Join(s.daemon.Dir, name) }

// standaloneArgs returns the main class and the arguments that run a broker with its own bookie.
func (s *server) standaloneArgs() []string {
	return []string{
		"org.apache.pulsar.PulsarStandaloneStarter", "--config", s.path(configFile), "--no-functions-worker", "--no-stream-storage",
		"--metadata-dir", s.path("metadata"), "--bookkeeper-dir", s.path("bookkeeper"), "--bookkeeper-port", strconv.Itoa(s.bookiePort),
	}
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
