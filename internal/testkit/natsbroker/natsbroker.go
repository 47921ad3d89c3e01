// SPDX-License-Identifier: Apache-2.0

// Package natsbroker runs a NATS server with JetStream for tests. It builds the server as a
// separate program, so that tests can kill it and need not compile it with the race detector.
// To test another version, set LONGSHORE_NATS to the path of a nats-server program.
package natsbroker

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

const program = "nats-test-server"

// Config configures a server. The zero value has the server's defaults.
type Config struct {
	// Extra is added to the configuration file, for TLS, users, permissions or operator mode.
	Extra string
	// Domain is the server's JetStream domain.
	Domain string
	// TLSFirst must be set if Extra has handshake_first, because the server then sends no greeting.
	TLSFirst bool
}

// Setup is a [daemon.Setup]. The URL is nats://127.0.0.1:PORT, even with TLS.
func (c Config) Setup(s *daemon.Server) error {
	path, flags, err := serverProgram(s.Dir)
	if err != nil {
		return err
	}
	port, err := s.Port()
	if err != nil {
		return err
	}
	address, file := fmt.Sprintf("127.0.0.1:%d", port), filepath.Join(s.Dir, "nats.conf")
	s.URL = "nats://" + address
	s.Command = func() *exec.Cmd { return exec.Command(path, append(flags, file)...) }
	s.Ready = func(ctx context.Context) error { return awaitGreeting(ctx, address) }
	if c.TLSFirst {
		s.Ready = s.HasLogged("Server is ready")
	}
	config := fmt.Appendf(nil, "listen: %q\njetstream { store_dir: %q, domain: %q }\n%s\n", address, s.Dir, c.Domain, c.Extra)
	return os.WriteFile(file, config, 0o600)
}

// serverProgram returns the server's path, and the flags that precede its configuration file.
// Unless LONGSHORE_NATS is set, it builds the server into dir.
func serverProgram(dir string) (path string, flags []string, err error) {
	if installed := os.Getenv("LONGSHORE_NATS"); installed != "" {
		return installed, []string{"--config"}, nil
	}
	return filepath.Join(dir, program), nil, programtest.BuildInto(dir, "./test/thirdparty/"+program)
}

// awaitGreeting reads the server's first line, which needs neither TLS nor a login. The server
// accepts clients only after it has recovered its streams.
func awaitGreeting(ctx context.Context, address string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetReadDeadline(time.Now().Add(5 * time.Second)) // the timeout can be short, because the caller tries again
	_, err = bufio.NewReader(conn).ReadString('\n')
	return err
}
