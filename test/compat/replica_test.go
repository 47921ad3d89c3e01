// SPDX-License-Identifier: Apache-2.0

//go:build integration && history

package compat_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// releaseWithoutNames is the last release that cannot cancel a message by name.
const releaseWithoutNames = "0885b0ed"

// replicaFile is the service file of a shop replica that prints the messages it publishes.
const replicaFile = `
journal: {postgres: %q, service: shop}
endpoints:
  bus: {transport: pipe, stdio: true}
subscriptions:
  - {from: bus, name: input, forward: {to: bus, name: unused}, max_attempts: 1}
`

// This test needs the history build tag, because it compiles a release from the git history.
func TestReplicaOfAnEarlierReleaseLeavesNamedMessagesAlone(t *testing.T) {
	ctx, old := t.Context(), buildRelease(t, releaseWithoutNames, "pipe")
	url := postgres.New(t, "fsync=off").Database(t)
	command(t, filepath.Join(old, "longshore"), "journal", "migrate", url)
	writerURL := addWriter(t, url)
	replica := startReplica(t, old, fmt.Sprintf(replicaFile, writerURL))

	_, _, err := pgjournal.Migrate(ctx, postgres.Pool(t, url))
	check(t, err)
	pool := postgres.Pool(t, writerURL)
	j := openPostgres(t, pool)
	s := newShop(t, j, j.Admin())
	schedule := func(to, payload string, opts ...host.SendOption) {
		check(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			return host.PublishTx(ctx, j.Tx(tx), s.bus.To(to), []byte(payload), append(opts, host.WithDelay(time.Millisecond))...)
		}))
	}
	schedule("reminders", "kept", host.WithScheduleName("kept"))
	schedule("reminders", "cancelled", host.WithScheduleName("cancelled"))

	// The named messages are due first. Once the unnamed one is sent, the replica must have skipped them.
	sendsOnlyUnnamed := func() {
		schedule("surveys", "unnamed")
		waittest.Until(t, "the replica has sent the unnamed message", func() bool { return strings.Contains(replica.Output(), "| surveys |") })
		check(t, replica.Process.Stop())
		if strings.Contains(replica.Output(), "| reminders |") {
			t.Fatal("the replica has sent a named message")
		}
	}
	sendsOnlyUnnamed()
	check(t, replica.Start())
	sendsOnlyUnnamed()

	check(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		cancelled, err := host.CancelScheduledTx(ctx, j.Tx(tx), "cancelled")
		if !cancelled {
			t.Error("the cancel found nothing")
		}
		return err
	}))
	hosttest.Start(t, s.host)
	s.wantPublished("reminders", "kept")
	s.wantEmptyJournal()
}

// buildRelease returns a directory with a release's CLI and one of its plugins.
func buildRelease(t *testing.T, release, transport string) string {
	source, programs := t.TempDir(), t.TempDir()
	archive := filepath.Join(source, "release.tar")
	command(t, "git", "-C", "../..", "archive", "-o", archive, release)
	command(t, "tar", "-xf", archive, "-C", source)
	// With the compiler settings of today's programs, the dependencies come from the build cache.
	t.Setenv("CGO_ENABLED", "0")
	plugin := "./plugins/" + transport + "/longshore-transport-" + transport
	command(t, "go", "build", "-C", source, "-ldflags=-s -w", "-o", programs, "./cmd/longshore", plugin)
	return programs
}

func command(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}

func startReplica(t *testing.T, programs, service string) *daemon.Server {
	stdin, keepOpen, err := os.Pipe() // a service on the pipe transport exits when its input closes
	check(t, err)
	t.Cleanup(func() {
		keepOpen.Close()
		stdin.Close()
	})
	return daemon.Start(t, func(s *daemon.Server) error {
		file := filepath.Join(s.Dir, "service.yaml")
		s.Ready = s.HasLogged("host is ready")
		s.Command = func() *exec.Cmd {
			cmd := exec.Command(filepath.Join(programs, "longshore"), "run", file)
			cmd.Stdin = stdin
			return cmd
		}
		return os.WriteFile(file, []byte(service), 0o600)
	})
}
