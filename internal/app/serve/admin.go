// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/admin"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/host/telemetry/prom"
	"github.com/longshore-go/longshore/internal/client/deadpeer"
	"github.com/longshore-go/longshore/internal/text/term"
)

// The admin tokens come from environment variables, because flags would show them in the process list.
const (
	TokenVariable     = "LONGSHORE_ADMIN_TOKEN"
	ReadTokenVariable = "LONGSHORE_ADMIN_READ_TOKEN"
)

// The help texts of the flags --admin and --admin-host.
const (
	AdminHelp     = "serve health checks, metrics and the web console on this `host:port`"
	AdminHostHelp = "allow console requests for this DNS `name` (repeatable)"
)

// FlagSet is the interface shared by flag.FlagSet and the CLI's flag sets.
type FlagSet interface {
	Func(name, usage string, set func(string) error)
	StringVar(p *string, name, value, usage string)
}

// AddPrivacyFlags adds the flags for redaction and login proxies. An empty value of a list is
// kept, so that an unset shell variable is an error instead of turning redaction off.
func AddPrivacyFlags(flags FlagSet, o *admin.Options) {
	appendTo := func(list *[]string) func(string) error {
		return func(values string) error {
			*list = slices.Concat(*list, strings.Split(values, ","))
			return nil
		}
	}
	flags.Func("admin-redact", "hide these `parts` in the console: payloads, headers, errors (comma-separated)", appendTo(&o.Redact))
	flags.Func("admin-proxy", "trust the login proxy at this IP `address` or prefix to name the user (repeatable)", appendTo(&o.Proxies))
	flags.StringVar(&o.UserHeader, "admin-user-header", "", "the `header` in which the proxy names the user (default X-Forwarded-User)")
}

// Admin serves a host's admin routes on the address of --admin, on the program's own server, or on both.
type Admin struct {
	admin.Options
	Address     string             // the address to listen on, if any
	Mount       *Mount             // the handler on the program's own server, if any
	Metrics     *telemetry.Metrics // the host's meter; required with Address or Mount
	JournalPath string             // the SQLite journal to open for the console, if any
	Lookup      func(name string) (string, bool)
	Stderr      io.Writer // receives the link to the console
	Demo        bool      // the data is made up, so a generated token may be printed to a file or pipe
}

func (a Admin) isServed() bool { return a.Address != "" || a.Mount != nil }

// Run serves the admin routes of h until run returns.
func (a Admin) Run(h *host.Host, log *slog.Logger, run func() error) (err error) {
	if !a.isServed() {
		return run()
	}
	o := a.Options
	o.Logger = log
	o.Token, o.ReadToken = Tokens(a.Lookup)
	if o.Metrics, err = prom.Handler(a.Metrics); err != nil {
		return err
	}
	if a.JournalPath != "" {
		if o.Journal, err = journal.OpenAdmin(a.JournalPath); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, o.Journal.Close()) }()
	}
	if a.Mount != nil {
		handler, err := admin.New(h, o)
		if err != nil {
			return &UsageError{err}
		}
		defer a.Mount.attach(handler)()
	}
	if a.Address != "" {
		stop, err := a.startServer(h, o)
		if err != nil {
			return err
		}
		defer stop()
	}
	return run()
}

// startServer serves on a.Address, and prints the link to the console.
func (a Admin) startServer(h *host.Host, o admin.Options) (stop func(), _ error) {
	l, err := a.listen()
	if err != nil {
		return nil, err
	}
	link := "http://" + l.Addr().String() + "/"
	if local, ok := l.Addr().(*net.TCPAddr); ok && local.IP.IsLoopback() && o.Token == "" && a.mayPrintToken() {
		o.Token = rand.Text()
		link += "#token=" + o.Token // browsers do not send the fragment to servers or proxies
	}
	handler, err := admin.New(h, o)
	if err != nil {
		_ = l.Close() // the error above is the one to report
		return nil, &UsageError{err}
	}
	stop = serveHTTP(l, handler, o.Logger)

	// Print the link regardless of the log level, because it is the only way to learn a
	// generated token.
	switch _, isJSON := o.Logger.Handler().(*slog.JSONHandler); {
	case o.Token == "" && o.ReadToken == "":
		o.Logger.Info("serving health checks and metrics; set "+TokenVariable+" to enable the console", "url", link)
	case isJSON:
		slog.New(slog.NewJSONHandler(a.Stderr, nil)).Info("serving the console", "url", link)
	default:
		_, _ = fmt.Fprintf(a.Stderr, "Console: %s\n", link)
	}
	return stop, nil
}

// mayPrintToken reports whether Stderr may receive a token with full access. A file or pipe may not,
// because it is usually a log that others can read.
func (a Admin) mayPrintToken() bool {
	file, _ := a.Stderr.(*os.File)
	return a.Demo || term.IsTerminal(file)
}

func (a Admin) listen() (net.Listener, error) {
	address, err := net.ResolveTCPAddr("tcp", a.Address)
	if err != nil {
		return nil, &UsageError{fmt.Errorf("--admin cannot be %q (%w): use a host and port such as 127.0.0.1:9090", a.Address, err)}
	}
	l, err := net.ListenTCP("tcp", address)
	if err != nil {
		return nil, &host.StartError{Err: fmt.Errorf("%w; pass another address to --admin", err)}
	}
	return deadpeer.Listener(l), nil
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

// Tokens returns the admin tokens from the environment, without the white space around them. A
// variable that was filled from a file often ends with a line break.
func Tokens(lookup func(string) (string, bool)) (full, readOnly string) {
	full, _ = lookup(TokenVariable)
	readOnly, _ = lookup(ReadTokenVariable)
	return strings.TrimSpace(full), strings.TrimSpace(readOnly)
}
