// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// childEnv makes the test binary run the service.
const childEnv = "LEDGER_CHILD"

// runChild runs the service, and exits. After 15 payments, handlers that are about to commit
// pause until stdin ends. The first one writes a byte to stdout.
func runChild() {
	l := new(ledger)
	var lastAttempts atomic.Int32
	pause := sync.OnceFunc(func() {
		fmt.Print("!")
		io.Copy(io.Discard, os.Stdin)
	})
	service.Service{Name: "ledger", Journal: os.Getenv("DATABASE_URL"), Setup: l.setup, Register: func(h *host.Host) {
		handleFailingTwice(subscribe(h, "payments"), func(ctx context.Context, m *host.Message[Transfer]) error {
			err := l.bookWithGORM(ctx, m)
			if m.Attempt() > 2 && lastAttempts.Add(1) > 15 {
				pause()
			}
			return err
		})
	}}.Main()
}

// startChild returns once a handler has paused. Closing resume lets it continue.
func startChild(t *testing.T, dir, url string) (cmd *exec.Cmd, resume io.Closer) {
	program, err := os.Executable()
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	t.Cleanup(cancel)
	cmd = exec.CommandContext(ctx, program)
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = dir, t.Output(), childproc.Attributes()
	cmd.Env = append(cmd.Environ(), "DATABASE_URL="+url, childEnv+"=1")
	resume, err = cmd.StdinPipe()
	check(t, err)
	paused, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	_, err = paused.Read(make([]byte, 1))
	check(t, err)
	return cmd, resume
}

// writePayments stores each payment twice, as a producer does after a lost confirmation.
func writePayments(t *testing.T, dir string, n int) {
	h := host.New(hosttest.Logger(t))
	stream := h.Endpoint("stream", host.Plugin{InProcess: file.New()}, settings.Settings{Path: filepath.Join(dir, "ledger.ss")})
	payments := host.To[Transfer](h, stream.To("payments"))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stopped := make(chan error, 1)
	go func() { stopped <- h.Run(ctx) }()
	check(t, h.WaitReady(ctx))
	for i := range 2 * n {
		id := fmt.Sprint(i % n)
		_, err := payments.Publish(ctx, Transfer{Account: id}, host.WithHeader("message-id", id))
		check(t, err)
	}
	stop()
	check(t, waittest.Receive(t, stopped))
}

func TestGORMHandlerLeavesOneRowThroughKillsAndAFailover(t *testing.T) {
	t.Parallel()
	const payments = 100
	dir := t.TempDir()
	writePayments(t, dir, payments)
	primary, standby := postgres.NewPair(t)
	url := postgres.PairURL(primary, standby)

	for range 2 {
		cmd, _ := startChild(t, dir, url)
		check(t, cmd.Process.Kill())
		cmd.Wait()
	}
	cmd, resume := startChild(t, dir, url)
	primary.Stop()
	standby.Promote(t)
	check(t, resume.Close())

	pool := postgres.Pool(t, standby.URL("postgres"))
	waittest.Count(t, "booked payments", payments, func() int { return count(t, pool, "(SELECT DISTINCT account FROM entries) e") })
	check(t, cmd.Process.Signal(syscall.SIGTERM))
	check(t, cmd.Wait())
	if got := count(t, pool, "entries"); got != payments {
		t.Errorf("got %d rows for %d payments", got, payments)
	}
}
