// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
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
server_login_retry = 1
%s
`

// PgBouncer starts PgBouncer in transaction mode, and returns the URL of a new, empty database
// behind it. It stops with the test. Settings have the form "name=value", and override the defaults.
func (s *Shared) PgBouncer(tb testing.TB, settings ...string) string {
	tb.Helper()
	return s.server.PgBouncer(tb, s.Database(tb), settings...)
}

// PgBouncer is like [Shared.PgBouncer], but serves the existing database whose URL is direct.
func (s *Server) PgBouncer(tb testing.TB, direct string, settings ...string) string {
	tb.Helper()
	bouncer := daemon.Start(tb, func(d *daemon.Server) error {
		program, err := findProgram("pgbouncer")
		if err != nil {
			return err
		}
		port, err := d.Port()
		if err != nil {
			return err
		}
		config := filepath.Join(d.Dir, "pgbouncer.ini")
		if err := os.WriteFile(config, fmt.Appendf(nil, bouncerConfig, s.port, port, strings.Join(settings, "\n")), 0o600); err != nil {
			return err
		}
		d.URL = strings.Replace(direct, fmt.Sprintf(":%d/", s.port), fmt.Sprintf(":%d/", port), 1)
		d.Command = func() *exec.Cmd { return command(d.Dir, program, config) }
		d.Ready = func(ctx context.Context) error { return execSQL(ctx, d.URL, "SELECT") }
		return errors.Join(chownForServer(d.Dir), chownForServer(config))
	})
	return bouncer.URL
}
