// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/freeport"
)

// bouncerConfig is the template of PgBouncer's configuration. server_round_robin moves
// a client to another server connection as often as possible, so that code that depends
// on session state fails quickly.
const bouncerConfig = `[databases]
* = host=127.0.0.1 port=%d user=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = any
pool_mode = transaction
server_round_robin = 1
`

// PgBouncer starts PgBouncer in transaction mode, and returns the URL of a new, empty database
// behind it. It stops with the test.
func (s *Shared) PgBouncer(tb testing.TB) string {
	tb.Helper()
	direct := s.Database(tb)
	port, release, err := freeport.Reserve()
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = release() })
	config := filepath.Join(s.server.dir, fmt.Sprintf("pgbouncer-%d.ini", port))
	if err := os.WriteFile(config, fmt.Appendf(nil, bouncerConfig, s.server.port, port), 0o600); err != nil {
		tb.Fatal(err)
	}
	if os.Getuid() == 0 {
		if err := os.Chown(config, nobodyUID, nobodyUID); err != nil {
			tb.Fatal(err)
		}
	}
	cmd := s.server.command(tb, "pgbouncer", config)
	exited := s.server.launch(tb, cmd)
	tb.Cleanup(func() {
		_ = cmd.Process.Kill() // fails only if the process has already exited
		<-exited
	})
	url := strings.Replace(direct, fmt.Sprintf(":%d/", s.server.port), fmt.Sprintf(":%d/", port), 1)
	s.server.awaitReady(tb, url)
	return url
}
