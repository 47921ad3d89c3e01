// SPDX-License-Identifier: Apache-2.0

//go:build unix

package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestShutdownFinishesRequestsThenHandlersThenCleanups(t *testing.T) {
	a := newApplication(t)
	finishRequest, finishHandler := make(chan struct{}), make(chan struct{})
	publish := a.request
	a.request = func(w http.ResponseWriter, r *http.Request) {
		a.events <- "request"
		<-finishRequest
		publish(w, r)
	}
	a.handle = func(context.Context, *host.Message[int]) error {
		a.events <- "handler"
		<-finishHandler
		a.events <- "handled"
		return nil
	}
	a.run()
	response := a.get()
	a.expect("request")

	syscall.Kill(os.Getpid(), syscall.SIGTERM)
	waittest.Until(t, "the port is closed", a.portClosed)
	if a.host.Health().Ready {
		t.Error("the service is still ready")
	}
	a.broker.Deliver("orders", hosttest.JSON(1))
	a.expect("handler")
	close(finishRequest)
	a.expectResponse(response)
	close(finishHandler)
	a.expectExit(serve.ExitOK, "", "handled", "cleanup 2", "cleanup 1")
}

func TestSignalCancelsSetup(t *testing.T) {
	for status, cleanupErr := range map[int]error{serve.ExitOK: nil, serve.ExitInternal: errors.New("cannot flush")} {
		a := newApplication(t)
		a.setup = func(ctx context.Context, app *App) error {
			<-ctx.Done()
			app.Cleanup(func(context.Context) error { return cleanupErr })
			return errors.New("migration interrupted")
		}
		a.run()
		syscall.Kill(os.Getpid(), syscall.SIGTERM)
		a.expectExit(status, fmt.Sprint(cleanupErr), "cleanup 2", "cleanup 1")
	}
}

func TestSecondSignalAbortsRequestsAndSkipsCleanups(t *testing.T) {
	a := newApplication(t, host.WithDrainLimit(0))
	a.request = func(http.ResponseWriter, *http.Request) { a.hang("stuck") }
	a.run()
	a.get()
	a.expect("stuck")
	syscall.Kill(os.Getpid(), syscall.SIGINT)
	waittest.Until(t, "the port is closed", a.portClosed)
	syscall.Kill(os.Getpid(), syscall.SIGTERM)
	a.expectExit(128+int(syscall.SIGTERM), "second signal")
}

func TestOnlyMainNotifiesSystemd(t *testing.T) {
	address := &net.UnixAddr{Name: filepath.Join(tempdir.Short(t), "notify"), Net: "unixgram"}
	systemd, err := net.ListenUnixgram("unixgram", address)
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv(serve.NotifySocketVariable, address.Name)

	s, hosts := orders(t, hosttest.NewBroker(), giveUp)
	start(t, s, hosts)()
	embed(t, s)()

	sender, err := net.DialUnix("unixgram", nil, address)
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	io.WriteString(sender, "end of test")
	systemd.SetReadDeadline(time.Now().Add(waittest.Timeout))
	for _, want := range []string{"READY=1", "end of test"} {
		buf := make([]byte, 1024)
		if n, err := systemd.Read(buf); string(buf[:n]) != want {
			t.Fatalf("got the notification %q, want %q: %v", buf[:n], want, err)
		}
	}
}
