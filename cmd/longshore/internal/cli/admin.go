// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/admin"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/host/telemetry/prom"
)

// tokenVariable holds the admin token. A flag would show it in the process list.
const tokenVariable = "LONGSHORE_ADMIN_TOKEN"

// adminServer is the HTTP server that --admin starts.
type adminServer struct {
	app     *App
	command string // the command's name, for usage errors
	address string // empty if the server is disabled
	options admin.Options
	metrics *telemetry.Metrics // the host's meter; required if address is set

	journalPath string // path of the SQLite journal that serve opens for the console, if any
}

func (a *App) addAdminFlags(cmd *cobra.Command) *adminServer {
	s := &adminServer{app: a, command: "longshore " + cmd.Name()}
	cmd.Flags().StringVar(&s.address, "admin", "", "serve health checks, metrics and the web console on this `host:port`")
	cmd.Flags().StringSliceVar(&s.options.Hosts, "admin-host", nil, "allow console requests for this DNS `name` (repeatable)")
	return s
}

// meter returns the metrics that the host must record, or nil if nothing reads them. If
// otlpMetrics is not nil, the admin server shares it with the OTLP exporter.
func (s *adminServer) meter(otlpMetrics *telemetry.Metrics) *telemetry.Metrics {
	if s.metrics = otlpMetrics; s.metrics == nil && s.address != "" {
		s.metrics = telemetry.NewMetrics()
	}
	return s.metrics
}

// serve calls run, and serves the admin routes of h until run returns.
func (s *adminServer) serve(h *host.Host, log *slog.Logger, run func() error) (err error) {
	if s.address == "" {
		if len(s.options.Hosts) > 0 {
			return &usageError{s.command, errors.New("--admin-host needs --admin")}
		}
		return run()
	}
	l, err := s.listen()
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }() // the server may have closed it

	o, link := s.options, "http://"+l.Addr().String()+"/"
	o.Token, _ = s.app.Lookup(tokenVariable)
	if local, ok := l.Addr().(*net.TCPAddr); ok && local.IP.IsLoopback() && o.Token == "" {
		o.Token = rand.Text()
		link += "#token=" + o.Token // browsers do not send the fragment to servers or proxies
	}
	if o.Metrics, err = prom.Handler(s.metrics); err != nil {
		return err
	}
	if s.journalPath != "" {
		if o.Journal, err = journal.OpenAdmin(s.journalPath); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, o.Journal.Close()) }()
	}
	handler, err := admin.New(h, o)
	if err != nil {
		return &usageError{s.command, err}
	}
	defer serveHTTP(l, handler, log)()

	// Print the link regardless of --log-level, because it is the only way to learn a
	// generated token.
	switch {
	case o.Token == "":
		log.Info("serving health checks and metrics; set "+tokenVariable+" to enable the console", "url", link)
	case s.app.logFormat == "json":
		slog.New(slog.NewJSONHandler(s.app.Err, nil)).Info("serving the console", "url", link)
	default:
		_, _ = fmt.Fprintf(s.app.Err, "Console: %s\n", link)
	}
	return run()
}

func (s *adminServer) listen() (net.Listener, error) {
	address, err := net.ResolveTCPAddr("tcp", s.address)
	if err != nil {
		return nil, &usageError{s.command, fmt.Errorf("--admin cannot be %q (%w): use a host and port such as 127.0.0.1:9090", s.address, err)}
	}
	l, err := net.ListenTCP("tcp", address)
	if err != nil {
		return nil, &host.StartError{Err: fmt.Errorf("%w; pass another address to --admin", err)}
	}
	return l, nil
}

// serveHTTP serves in the background. stop cancels requests and waits briefly for them.
func serveHTTP(l net.Listener, handler http.Handler, log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	server := &http.Server{
		Handler:        handler,
		BaseContext:    func(net.Listener) context.Context { return ctx },
		ErrorLog:       slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		MaxHeaderBytes: 64 << 10,
		ReadTimeout:    30 * time.Second,
		WriteTimeout:   3 * time.Minute, // longer than the API's own timeout
		IdleTimeout:    2 * time.Minute,
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Error("admin server failed", "error", err)
		}
	}()
	return func() {
		cancel()
		grace, release := context.WithTimeout(context.Background(), time.Second)
		defer release()
		if server.Shutdown(grace) != nil {
			_ = server.Close()
		}
		<-done
	}
}

// withoutToken removes the admin token from a handler's environment, because handler
// output is logged.
func withoutToken(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(v string) bool { return strings.HasPrefix(v, tokenVariable+"=") })
}
