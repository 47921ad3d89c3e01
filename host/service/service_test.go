// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

func TestMain(m *testing.M) {
	programtest.HideInstalled()
	leaktest.Main(m)
}

// orders returns a service that reads from the broker b. Each host that it creates is sent on the returned channel.
func orders(t *testing.T, b *hosttest.Broker, handler host.Handler[int]) (Service, <-chan *host.Host) {
	hosts := make(chan *host.Host, 10)
	return Service{
		Name: "orders", Journal: filepath.Join(t.TempDir(), "orders.db"), Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Register: func(h *host.Host) {
			host.Handle(h.Endpoint("shop", b.Plugin(hosttest.Session()), nil).Subscription("orders"), handler)
			hosts <- h
		},
	}, hosts
}

func giveUp(context.Context, *host.Message[int]) error {
	return host.DeadLetter(errors.New("no stock"))
}

// start runs a service command in the background, and waits until its host is ready. stop shuts it down.
func start(t *testing.T, s Service, hosts <-chan *host.Host, args ...string) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.execute(ctx, args, io.Discard); cancel() }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	select {
	case h := <-hosts:
		if err := h.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
	case <-ctx.Done():
		t.FailNow()
	}
	return stop
}

func TestRestartedServiceServesItsStoredDeadLetters(t *testing.T) {
	const token = "read-only-token-of-the-team"
	t.Setenv(serve.ReadTokenVariable, token+"\n") // a Kubernetes Secret created from a file often ends with a newline
	b := hosttest.NewBroker()
	s, hosts := orders(t, b, giveUp)
	stop := start(t, s, hosts)
	b.Handled(t, "orders", hosttest.JSON(1))
	stop()

	address := fmt.Sprint("127.0.0.1:", freeport.Hold(t))
	s.AdminRedact = []string{"payloads"}
	start(t, s, hosts, "--admin", address, "--admin-redact", "headers", "--admin-proxy", "::1,127.0.0.1", "--admin-user-header", "Remote-User")
	for want, path := range map[string]string{
		`longshore_dead_letters_stored{endpoint="shop",subscription="orders"} 1`: "/metrics",

		`"name":"orders","`:                 "/api/v1/status",
		`"redacted":["payloads","headers"]`: "/api/v1/status",
		`"user":"ada"`:                      "/api/v1/status",
		"no stock":                          "/api/v1/dead-letters",
	} {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+path, nil)
		request.Header.Set("Authorization", "Bearer "+token)
		request.Header.Set("Remote-User", "ada")
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if !strings.Contains(string(body), want) {
			t.Errorf("%s lacks %s:\n%s", path, want, body)
		}
	}
}

func TestJournalNamedLikeAnAddressOpensWithAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	s, hosts := orders(t, hosttest.NewBroker(), giveUp)
	s.Journal = "host=db password=hush"
	filetest.Write(t, s.Journal, "")
	var out strings.Builder
	s.Logger = slog.New(slog.NewTextHandler(&out, nil))
	start(t, s, hosts)()
	if err := s.execute(t.Context(), []string{"doctor"}, &out); err != nil {
		t.Error(err)
	}
	if got := out.String(); strings.Count(got, "looks like a database address") != 2 || strings.Contains(got, "hush") {
		t.Errorf("want a warning from run and from doctor, without the password:\n%s", got)
	}
}

func TestExplainShowsTheDefaultsAndCreatesNothing(t *testing.T) {
	s, _ := orders(t, hosttest.NewBroker(), giveUp)
	for args, want := range map[string]string{
		"explain":               "store as a dead letter",
		"explain --verbose":     "Fallback when a step fails",
		"explain --output json": `"subscription": "orders"`,
		"help":                  "Commands:",
		"--help":                "-admin host:port",
	} {
		var out strings.Builder
		if err := s.execute(t.Context(), strings.Fields(args), &out); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: %v, want %q in:\n%s", args, err, want, &out)
		}
	}
	if files, _ := filepath.Glob(s.Journal + "*"); len(files) > 0 {
		t.Errorf("created %v", files)
	}
}

func TestExplainShowsTheDefaultMemoryBudgetUnlessItIsTurnedOff(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "8GiB")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(8 << 30)) // the runtime reads GOMEMLIMIT only at startup
	s, _ := orders(t, hosttest.NewBroker(), giveUp)
	for want, option := range map[bool]host.Option{true: {}, false: host.WithMemoryBudget(0)} {
		var out strings.Builder
		s.Options = []host.Option{option}
		if err := s.execute(t.Context(), []string{"explain"}, &out); err != nil || strings.Contains(out.String(), "a budget of") != want {
			t.Errorf("got %v and:\n%s\nwant a budget: %t", err, &out, want)
		}
	}
}

func TestMistakesNameTheirFix(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*Service)
		args   string
		status int
		want   string
	}{
		"no name":              {func(s *Service) { s.Name = "" }, "", serve.ExitUsage, "set Service.Name"},
		"no journal":           {func(s *Service) { s.Journal = "" }, "explain", serve.ExitUsage, "set Service.Journal"},
		"no handlers":          {func(s *Service) { s.Register = nil }, "doctor", serve.ExitUsage, "set Service.Register"},
		"other database":       {func(s *Service) { s.Journal = "mysql://u:hush@db/shop" }, "", serve.ExitUsage, "use postgres://"},
		"JDBC URL":             {func(s *Service) { s.Journal = "jdbc:postgresql://db/shop?password=hush" }, "", serve.ExitUsage, "remove jdbc:"},
		"half a quote":         {func(s *Service) { s.Journal = `"postgres://u:hush@db/shop` }, "", serve.ExitUsage, "use postgres://"},
		"URL without a scheme": {func(s *Service) { s.Journal = "u:hush@db:5432" }, "", serve.ExitUsage, "use postgres://"},
		"ambiguous URL":        {func(s *Service) { s.Journal = "postgres://u:hush@x@db/shop" }, "", serve.ExitUsage, "write @ as %40"},
		"missing directory":    {func(s *Service) { s.Journal += "/missing/orders.db" }, "", serve.ExitStart, "directory"},
		"bad rule":             {func(s *Service) { s.Options = []host.Option{host.WithDefaults(host.Workers(-1))} }, "", serve.ExitStart, "Workers"},
		"unknown command":      {func(*Service) {}, "docter", serve.ExitUsage, "use run, explain or doctor"},
		"unknown flag":         {func(*Service) {}, "--admn x", serve.ExitUsage, "see run --help"},
		"late command":         {func(*Service) {}, "--admin 127.0.0.1:0 explain", serve.ExitUsage, `unexpected argument "explain"`},
		"bad address":          {func(*Service) {}, "--admin 9090", serve.ExitUsage, "use a host and port"},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := orders(t, hosttest.NewBroker(), giveUp)
			tt.change(&s)
			err := s.execute(t.Context(), strings.Fields(tt.args), io.Discard)
			if serve.ExitStatus(err) != tt.status || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hush") {
				t.Errorf("got status %d and %v, want %d and %q", serve.ExitStatus(err), err, tt.status, tt.want)
			}
		})
	}
}
