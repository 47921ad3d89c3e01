// SPDX-License-Identifier: Apache-2.0

// Package service runs a host in production with one call:
//
//	func main() {
//		service.Service{Name: "orders", Journal: "orders.db", Register: register}.Main()
//	}
//
// It opens the journal, which brings the service defaults: ten attempts with backoff, local retries on most
// transports, stored dead letters and a shutdown timeout. It fits the container's memory limit; see
// [host.WithMemoryBudget]. It serves health checks, metrics and the web console if given an address,
// exports telemetry as the standard OTEL_* variables say, and shuts down on a signal.
//
// Set [Service].Setup to add your own HTTP server, database work and cleanup; see [App].
//
// A program that already has its own main, signal handling and HTTP server calls [Service.Run] instead of Main.
// See docs/guides/existing-service.md.
package service

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"runtime/debug"
	"slices"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/app/otlp"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/pluginapi"
)

// Service describes a service. Name, Journal and Register are required.
type Service struct {
	// Name identifies the service in the console, in OpenTelemetry and in a PostgreSQL journal.
	// Replicas share it. With PostgreSQL, a renamed service no longer sees its stored messages.
	Name string
	// Journal is the path of a SQLite file, which is created if needed, or a PostgreSQL URL.
	// A URL's final line break, surrounding quotes and leading "DATABASE_URL=" are ignored.
	Journal string
	// Register declares the endpoints, handlers and publishers. It may be called for more than
	// one host, so it should do nothing else.
	Register func(*host.Host)
	// Setup prepares the rest of the program; see [App]. Run calls it once, after Register and before
	// any handler, so it cannot publish yet. An error fails the startup. ctx is cancelled when
	// shutdown begins. The commands explain and doctor, and package hosttest, do not call Setup.
	Setup func(ctx context.Context, app *App) error
	// Started, if set, is called once publishers work, so the program can start to accept requests.
	// It is not called if startup fails, nor by package hosttest. No handler runs until it has returned.
	Started func()

	// Admin is the host:port for health checks, metrics and the web console. If it is empty, no
	// port is opened. The tokens are read from LONGSHORE_ADMIN_TOKEN and LONGSHORE_ADMIN_READ_TOKEN.
	// Without the first, a token with full access is generated and printed, but only if the address
	// is loopback and standard error is a terminal.
	Admin string
	// AdminHosts lists the DNS names under which clients reach the console.
	AdminHosts []string
	// AdminRedact lists the parts that the console and its API hide: "payloads", "headers" and
	// "errors". The flag --admin-redact can add parts, but cannot remove them.
	AdminRedact []string
	// SkipMigration leaves the PostgreSQL schema to "longshore journal migrate".
	SkipMigration bool
	// Logger receives the service's logs. The default is slog.Default().
	Logger *slog.Logger
	// Options configure the host, and override the defaults. Use [host.WithDefaults] for rules.
	// [host.WithMeter] replaces the built-in meter, and so leaves /metrics empty.
	Options []host.Option

	mount *serve.Mount // set by WithAdminHandler
}

// Link returns a copy of s that serves as its own plugins, so that the program ships as one file. Each transport
// still runs in a separate process. Call it at the top of main, with the Name of each [host.Plugin] unchanged:
//
//	func main() { orders.Link(mqtt.New(), file.New()).Main() }
//
// In a plugin's process, Link serves the transport and never returns; see [host.LinkTransports].
func (s Service) Link(transports ...pluginapi.Transport) Service {
	s.Options = append(slices.Clip(s.Options), host.LinkTransports(transports...))
	return s
}

// WithAdminHandler returns a copy of s, and a handler for that copy's health checks, metrics and web console.
// Mount the handler on an internal listener, because health checks and metrics need no token:
//
//	orders, admin := orders.WithAdminHandler()
//	mux.Handle("/longshore/", http.StripPrefix("/longshore", admin))
//
// The handler serves the console and its API only if LONGSHORE_ADMIN_TOKEN or LONGSHORE_ADMIN_READ_TOKEN
// is set. It never generates a token. AdminHosts and AdminRedact apply to it.
//
// Until [Service.Run] has opened the journal, /livez responds with 200 and the other routes with 503. Once
// the host has stopped, all respond with 503.
func (s Service) WithAdminHandler() (Service, http.Handler) {
	s.mount = new(serve.Mount)
	return s, s.mount
}

// Run runs the service until ctx is done, and then shuts it down gracefully. It also returns if the
// service fails or all of its input ends; [host.Host.Run] describes the errors.
//
// Run handles no signals, reads no flags and does not notify systemd. Publishers work until ctx is done,
// so cancel it after your HTTP server has finished its requests.
//
// If the OTEL_* variables ask for telemetry, its export starts after Setup. The host uses the global
// tracer provider and propagator that the program has set by then. Run sets the globals that are
// missing, and shuts down only its own providers.
func (s Service) Run(ctx context.Context) error { return s.run(ctx, serve.Config{Embedded: true}) }

// run implements Run and the command run. c holds the settings in which they differ.
func (s Service) run(ctx context.Context, c serve.Config) error {
	journal, err := s.check()
	if err != nil {
		return err
	}
	c.Journal, c.Log = journal, s.logger()
	c.OTLP = otlp.Options{Name: s.Name, Global: true}
	c.Admin = serve.Admin{Options: c.Admin.Options, Address: s.Admin, Mount: s.mount, Lookup: os.LookupEnv, Stderr: os.Stderr}
	c.Admin.Name, c.Admin.Hosts = s.Name, s.AdminHosts
	c.Admin.Redact = slices.Concat(s.AdminRedact, c.Admin.Redact)
	if info, ok := debug.ReadBuildInfo(); ok {
		c.OTLP.Version = info.Main.Version
	}
	ctx = serve.WithMemoryLimits(ctx, c.Log)
	app := &App{log: s.logger()}
	c.DelayExport = s.Setup != nil // Setup may set the program's own providers
	return serve.Run(ctx, c, func(p serve.Parts) (*host.Host, error) {
		app.database = p.Postgres
		defaults := []host.Option{p.Meter}
		if p.Tracer != nil {
			defaults = append(defaults, host.WithTracer(p.Tracer))
		}
		h := s.newHost(defaults, p.Journal)
		if s.Started != nil {
			hostlink.Of(h).OnStarted(s.Started)
		}
		if s.Setup != nil {
			hostlink.Of(h).SetRunner(func(ctx context.Context, l hostlink.Lifecycle) error {
				return lifecycle{app, l, p.StartExport}.run(ctx, s.Setup)
			})
		}
		return h, nil
	})
}

// NewHost returns a host with the service's defaults, options and handlers, for package
// hosttest. It opens nothing and does not call Setup. opts must include [host.WithJournal].
func (s Service) NewHost(opts ...host.Option) *host.Host { return s.newHost(nil, opts...) }

func (s Service) newHost(defaults []host.Option, opts ...host.Option) *host.Host {
	defaults = append(defaults, host.WithLogger(s.logger()))
	h := host.New(slices.Concat(s.Options, opts, []host.Option{host.WithServiceDefaults(defaults...)})...)
	s.Register(h)
	return h
}

func (s Service) logger() *slog.Logger { return cmp.Or(s.Logger, slog.Default()) }

// check validates the required fields, and returns the journal's location.
func (s Service) check() (storage.Config, error) {
	if err := process.CheckNotLinkedChild(); err != nil { // the host checks too, but only after the journal is open
		return storage.Config{}, err
	}
	journal, err := storage.Parse(s.Journal, s.Name)
	switch {
	case s.Name == "":
		err = errors.New(`the service has no name: set Service.Name, such as "orders"`)
	case s.Journal == "":
		err = errors.New(`the service has no journal: set Service.Journal to a file such as "orders.db", or to a PostgreSQL URL`)
	case s.Register == nil:
		err = errors.New("the service has no handlers: set Service.Register")
	}
	if err != nil {
		return journal, &serve.UsageError{Err: err}
	}
	journal.Migrate = journal.Migrate && !s.SkipMigration
	return journal, nil
}
