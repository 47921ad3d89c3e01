// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// application is a service with a handler, a publisher, an HTTP server and two cleanups.
type application struct {
	Service
	t      *testing.T
	broker *hosttest.Broker
	server *http.Server
	events chan string
	result chan error
	stop   context.CancelFunc

	// A test may replace these functions before it calls run. setup runs as the last step of Service.Setup.
	setup   func(context.Context, *App) error
	handle  host.Handler[int]
	request http.HandlerFunc

	host   *host.Host
	placed *host.Publisher[int]
}

func newApplication(t *testing.T, opts ...host.Option) *application {
	a := &application{t: t, broker: hosttest.NewBroker(), events: make(chan string, 20), result: make(chan error, 1), handle: giveUp}
	a.server = &http.Server{Addr: fmt.Sprint("127.0.0.1:", freeport.Hold(t))}
	a.setup = func(context.Context, *App) error { return nil }
	a.request = func(w http.ResponseWriter, r *http.Request) {
		if _, err := a.placed.Publish(r.Context(), 1); err != nil {
			t.Error(err)
		}
	}
	a.Service, _ = orders(t, nil, nil)
	a.Options = opts
	a.Register = func(h *host.Host) {
		shop := h.Endpoint("shop", a.broker.Plugin(hosttest.Session()), nil)
		a.host, a.placed = h, host.To[int](h, shop.To("placed"))
		if a.handle != nil {
			host.Handle(shop.Subscription("orders"), a.handle)
		}
	}
	a.Setup = func(ctx context.Context, app *App) error {
		for _, name := range []string{"cleanup 1", "cleanup 2"} {
			app.Cleanup(func(ctx context.Context) error {
				a.events <- name
				return ctx.Err()
			})
		}
		a.server.Handler = a.request
		err := app.Serve(a.server)
		a.events <- "setup"
		return errors.Join(err, a.setup(ctx, app))
	}
	return a
}

// run starts the service, and returns once its port is open.
func (a *application) run() {
	a.t.Helper()
	var ctx context.Context
	ctx, a.stop = context.WithCancel(a.t.Context())
	go func() { a.result <- a.execute(ctx, nil, io.Discard) }()
	a.expect("setup")
}

func (a *application) expect(events ...string) {
	a.t.Helper()
	for _, want := range events {
		if got := waittest.Receive(a.t, a.events); got != want {
			a.t.Fatalf("got the event %q, want %q", got, want)
		}
	}
}

// expectExit checks the result of Run, the events that remain, and that the port is closed.
func (a *application) expectExit(status int, text string, events ...string) {
	a.t.Helper()
	if err := waittest.Receive(a.t, a.result); serve.ExitStatus(err) != status || !strings.Contains(fmt.Sprint(err), text) {
		a.t.Errorf("got status %d and %v, want %d and %q", serve.ExitStatus(err), err, status, text)
	}
	var got []string
	for len(a.events) > 0 {
		got = append(got, <-a.events)
	}
	if !slices.Equal(got, events) {
		a.t.Errorf("got the events %q, want %q", got, events)
	}
	if !a.portClosed() {
		a.t.Error("the port is still open")
	}
}

func (a *application) portClosed() bool {
	conn, err := net.Dial("tcp", a.server.Addr)
	if err == nil {
		conn.Close()
	}
	return err != nil
}

// get sends a request in the background.
func (a *application) get() <-chan error {
	result := make(chan error, 1)
	go func() {
		response, err := http.Get("http://" + a.server.Addr)
		if err == nil {
			response.Body.Close()
		}
		result <- err
	}()
	return result
}

func (a *application) expectResponse(result <-chan error) {
	a.t.Helper()
	if err := waittest.Receive(a.t, result); err != nil {
		a.t.Error(err)
	}
}

// hang sends event to a.events, and then blocks until the test ends.
func (a *application) hang(event string) error {
	a.events <- event
	<-a.t.Context().Done()
	return nil
}

func TestEarlyRequestWaitsForThePublishersOfAServiceWithoutHandlers(t *testing.T) {
	a := newApplication(t)
	a.handle = nil
	a.setup = func(context.Context, *App) error {
		conn, err := net.Dial("tcp", a.server.Addr)
		if err != nil {
			return err
		}
		t.Cleanup(func() { conn.Close() })
		_, err = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
		return err
	}
	a.run()
	a.broker.WaitPublished(t, "placed", 1)
	a.stop()
	a.expectExit(serve.ExitOK, "", "cleanup 2", "cleanup 1")
}

func TestServerOutlastsTheSubscriptions(t *testing.T) {
	a := newApplication(t)
	a.run()
	a.expectResponse(a.get())
	a.broker.End("orders")
	waittest.Until(t, "the subscription has ended", func() bool {
		return a.host.Health().Endpoints[0].Subscriptions[0].State != host.SubscriptionOpen
	})
	a.expectResponse(a.get())
	a.stop()
	a.expectExit(serve.ExitOK, "", "cleanup 2", "cleanup 1")
}

func TestServerWithACertificateUsesTLS(t *testing.T) {
	model := httptest.NewTLSServer(nil)
	defer model.Close()
	a := newApplication(t)
	a.server.TLSConfig = &tls.Config{Certificates: model.TLS.Certificates}
	a.run()
	response, err := model.Client().Get("https://" + a.server.Addr)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	a.stop()
	a.expectExit(serve.ExitOK, "", "cleanup 2", "cleanup 1")
}

func TestFailedSetupCleansUpAndHandlesNothing(t *testing.T) {
	busy := httptest.NewServer(nil)
	defer busy.Close()
	for fix, step := range map[string]func(*App) error{
		"another address":  func(app *App) error { return app.Serve(&http.Server{Addr: busy.Listener.Addr().String()}) },
		"set its Addr":     func(app *App) error { return app.Serve(nil) },
		"set Certificates": func(app *App) error { return app.Serve(&http.Server{Addr: "127.0.0.1:0", TLSConfig: new(tls.Config)}) },
		"PostgreSQL URL": func(app *App) error {
			_, _, err := app.Postgres()
			return err
		},
		"set Service.Journal": func(app *App) error {
			_, err := app.SQLDB()
			return err
		},
	} {
		t.Run(fix, func(t *testing.T) {
			a := newApplication(t)
			a.setup = func(_ context.Context, app *App) error { return step(app) }
			a.handle = func(context.Context, *host.Message[int]) error { return a.hang("handler") }
			a.broker.Deliver("orders", hosttest.JSON(1))
			a.run()
			a.expectExit(serve.ExitStart, fix, "cleanup 2", "cleanup 1")
			if err := a.host.WaitReady(t.Context()); !errors.Is(err, host.ErrStopped) {
				t.Errorf("WaitReady returned %v", err)
			}
		})
	}
}

func TestFailuresStopTheWholeService(t *testing.T) {
	t.Run("host startup", func(t *testing.T) {
		a := newApplication(t, host.WithDefaults(host.Workers(-1)))
		a.run()
		a.expectExit(serve.ExitStart, "Workers", "cleanup 2", "cleanup 1")
	})
	t.Run("handler", func(t *testing.T) {
		a := newApplication(t, host.WithDefaults(host.OnUndecodable(host.FailFast)))
		a.run()
		a.broker.Deliver("orders", hosttest.Text("no number"))
		a.expectExit(serve.ExitHandler, "", "cleanup 2", "cleanup 1")
	})
	t.Run("server", func(t *testing.T) {
		a := newApplication(t)
		a.server.BaseContext = func(l net.Listener) context.Context {
			l.Close()
			return t.Context()
		}
		a.run()
		a.expectExit(serve.ExitInternal, "serve HTTP on "+a.server.Addr, "cleanup 2", "cleanup 1")
	})
}

func TestShutdownAbandonsStuckWork(t *testing.T) {
	limit := host.WithDrainLimit(100 * time.Millisecond)
	t.Run("setup", func(t *testing.T) {
		t.Parallel()
		a := newApplication(t, limit)
		a.setup = func(context.Context, *App) error { return a.hang("stuck") }
		a.run()
		a.expect("stuck")
		a.stop()
		a.expectExit(serve.ExitShutdownTimeout, "Setup did not finish", "cleanup 2", "cleanup 1")
	})
	t.Run("request and handler", func(t *testing.T) {
		t.Parallel()
		a := newApplication(t, limit)
		a.request = func(http.ResponseWriter, *http.Request) { a.hang("stuck") }
		a.handle = func(context.Context, *host.Message[int]) error { return a.hang("stuck") }
		a.run()
		response := a.get()
		a.broker.Deliver("orders", hosttest.JSON(1))
		a.expect("stuck", "stuck")
		a.stop()
		a.expectExit(serve.ExitShutdownTimeout, "HTTP requests on", "cleanup 2", "cleanup 1")
		if waittest.Receive(t, response) == nil {
			t.Error("the abandoned request succeeded")
		}
	})
	t.Run("cleanup", func(t *testing.T) {
		t.Parallel()
		a := newApplication(t, limit)
		a.setup = func(_ context.Context, app *App) error {
			app.Cleanup(func(context.Context) error { return a.hang("stuck") })
			return nil
		}
		a.run()
		a.expectResponse(a.get())
		a.stop()
		a.expectExit(serve.ExitShutdownTimeout, "cleanup 3 of 3 did not finish", "stuck")
	})
}

func TestServeAfterSetupIsRefused(t *testing.T) {
	a := newApplication(t)
	a.setup = func(_ context.Context, app *App) error {
		app.Cleanup(func(context.Context) error { return app.Serve(&http.Server{Addr: a.server.Addr}) })
		return nil
	}
	a.run()
	a.stop()
	a.expectExit(serve.ExitInternal, "Setup has ended", "cleanup 2", "cleanup 1")
}

func TestOnlyRunCallsSetup(t *testing.T) {
	a := newApplication(t)
	for _, args := range []string{"explain", "doctor --offline", "doctor"} {
		if err := a.execute(t.Context(), strings.Fields(args), io.Discard); err != nil || len(a.events) > 0 {
			t.Errorf("%s: got %v and %d events, want none", args, err, len(a.events))
		}
	}
}
