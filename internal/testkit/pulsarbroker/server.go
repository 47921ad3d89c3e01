// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/childproc"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// startTimeout bounds a broker's startup and shutdown, which are slow on a busy machine.
const startTimeout = 2 * waittest.Timeout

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
	cmd          *exec.Cmd
	exited       chan struct{}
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
	s.kill()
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
	if err := s.waitReady(); err != nil {
		s.kill()
		return err
	}
	return nil
}

func (s *server) launch(cmd *exec.Cmd) error {
	out, err := os.Create(s.path("log"))
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, childproc.Attributes()
	started, ended := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(ended)
		defer childproc.Pin()()
		err := cmd.Start()
		_ = out.Close() // the child has its own descriptor
		started <- err
		if err == nil {
			_ = cmd.Wait() // a signal ends it, so the status does not matter
		}
	}()
	if err := <-started; err != nil {
		return fmt.Errorf("start the broker: %w", err)
	}
	s.cmd, s.exited = cmd, ended
	return nil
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

func (s *server) waitReady() error {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	retry := time.NewTicker(25 * time.Millisecond)
	defer retry.Stop()
	for {
		// The broker creates this namespace as the last step of startup.
		err := s.admin(ctx, http.MethodGet, "namespaces/public/default", nil, nil)
		if err == nil {
			err = s.checkStorage(ctx)
		} else if s.brokerOnly {
			s.createDefaults(ctx)
		}
		if err == nil {
			return nil
		}
		select {
		case <-retry.C:
		case <-s.exited:
			return errors.New("the broker exited:\n" + s.log())
		case <-ctx.Done():
			return fmt.Errorf("the broker did not start: %w:\n%s", err, s.log())
		}
	}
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

// log returns the last 16 KiB of warnings and errors since the broker's last start.
func (s *server) log() string {
	const maxBytes = 16 << 10
	f, err := os.Open(s.path("log"))
	if err != nil {
		return err.Error()
	}
	defer func() { _ = f.Close() }()
	if end, err := f.Seek(0, io.SeekEnd); err == nil {
		_, _ = f.Seek(max(0, end-maxBytes), io.SeekStart)
	}
	text, _ := io.ReadAll(f) // best effort
	return string(text)
}

// stop sends SIGTERM and waits for the broker to exit.
func (s *server) stop() error {
	_ = s.cmd.Process.Signal(syscall.SIGTERM) // fails only if the process has already exited
	timer := time.NewTimer(startTimeout)
	defer timer.Stop()
	select {
	case <-s.exited:
		return nil
	case <-timer.C:
		s.kill()
		return errors.New("the broker did not exit:\n" + s.log())
	}
}

func (s *server) kill() {
	if s.cmd == nil {
		return
	}
	_ = s.cmd.Process.Kill() // fails only if the process has already exited
	<-s.exited
}
