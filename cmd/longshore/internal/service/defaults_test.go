// SPDX-License-Identifier: Apache-2.0

package service

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

const withJournal = "journal: {path: unused.db}\n"

func tempJournal(t *testing.T) *journal.Journal {
	t.Helper()
	j, err := journal.Open(filepath.Join(t.TempDir(), "journal.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.Close() })
	return j
}

// startFile runs f on b. If f has a journal, j replaces it.
func startFile(t *testing.T, f *config.File, b *hosttest.Broker, j *journal.Journal) *hosttest.Service {
	t.Helper()
	o := Options{Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), Host: []host.Option{b.Replace()}, Resources: new(Resources)}
	t.Cleanup(o.Resources.Close)
	if f.Journal != nil {
		o.Host = append(o.Host, host.WithJournal(j))
	}
	h, found := Build(f, o)
	if len(found) > 0 {
		t.Fatal(found)
	}
	return hosttest.Start(t, h, b)
}

// unstartedHost returns a host for f whose subscription "in" has the given capabilities.
func unstartedHost(f *config.File, source core.Capabilities) *host.Host {
	b := hosttest.NewBroker()
	b.Source("in", source)
	h, _ := Build(f, Options{Logger: slog.New(slog.DiscardHandler), Host: []host.Option{b.Replace(), f.Journal.Storage().Unopened()}})
	return h
}

func TestFieldsOverrideServiceDefaults(t *testing.T) {
	const (
		limited = "at most 10 attempts, backoff up to 5m, "
		stored  = "dead letters to dead-letters@journal"
		store   = "STORE(dead-letters@journal"
		discard = "WARN(L-DEC); ACK"
	)
	for _, tt := range []struct {
		defaults, fields    string
		policy, undecodable string
	}{
		{"", "exec: cat", limited + "local retries, " + stored, store},
		{"", "exec: cat, lossy: true", "no retry policy", "WARN(L-DEC); REJECT"},
		{"max_attempts: 3", "exec: cat, no_defaults: true", limited + "local retries, " + stored, store},
		{"", "exec: cat, max_attempts: 3", "at most 3 attempts, backoff up to 5m, local retries, " + stored, store},
		{"", "exec: cat, max_elapsed: 1h", "attempts within 1h of the first failure, backoff up to 5m", store},
		{"max_elapsed: 1h", "exec: cat", "attempts within 1h of the first failure, backoff up to 5m", store},
		{"max_attempts: 3", "exec: cat, max_elapsed: 1h", "at most 3 attempts", store},
		{"backoff: {delays: [2s]}", "exec: cat", "at most 10 attempts, backoff up to 2s", store},
		{"", "exec: cat, dead_letter: {to: e, name: dead}", limited + "local retries, dead letters to dead@e", "PUBLISH(dead@e"},
		{"", "exec: cat, retry_to: {to: e, name: in}", limited + "copies to in@e, " + stored, store},
		{"", "exec: cat, on_undecodable: ack", limited, discard},
		{"", "exec: cat, cloudevents: true", limited, store},
		{"", "type_header: t, types: {a: {exec: cat}}", limited, store},
		{"on_undecodable: ack", "cloudevents: true, types: {a: {exec: cat}}", limited, discard},
		{"", "exec: cat, by_key: k, keep_order: {hold_on_dead_letter: true}", limited + "local retries, order kept per key", store},
		{"", "collect_dead_letters: {}", stored, store},
	} {
		t.Run(tt.defaults+"/"+tt.fields, func(t *testing.T) {
			f := load(t, fmt.Sprintf(withJournal+"defaults: {%s}\nendpoints: {e: {transport: file}}\n"+
				"subscriptions: [{from: e, name: in, %s}]", tt.defaults, tt.fields))
			tables, err := unstartedHost(f, hosttest.Queue()).Explain(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got := tables[0].Policy; !strings.HasPrefix(got, tt.policy) {
				t.Errorf("got the policy %q, want %q", got, tt.policy)
			}
			rows := tables[0].Profiles[0].Rows
			i := slices.IndexFunc(rows, func(r core.Row) bool { return r.Outcome == "undecodable" })
			if got := rows[i].Plan; !strings.Contains(got, tt.undecodable) {
				t.Errorf("got %q for an undecodable message, want %q", got, tt.undecodable)
			}
		})
	}
}

func TestLossyComesFromTheNearestLevel(t *testing.T) {
	const (
		lossy    = "no retry policy"
		lossless = "at most 10 attempts"
	)
	for _, tt := range []struct{ top, endpoint, own, want string }{
		{"", "", "", lossless},
		{"lossy: true", "", "", lossy},
		{"", "lossy: true", "", lossy},
		{"", "", "lossy: true", lossy},
		{"lossy: true", "lossy: false", "", lossless},
		{"lossy: true", "", "lossy: false", lossless},
		{"", "lossy: true", "lossy: false", lossless},
		{"lossy: false", "lossy: true", "", lossy},
		{"lossy: true", "lossy: true", "no_defaults: true", lossless},
	} {
		f := load(t, fmt.Sprintf(withJournal+"defaults: {%s}\nendpoints: {e: {transport: file, defaults: {%s}}}\n"+
			"subscriptions: [{from: e, name: in, exec: cat, %s}]", tt.top, tt.endpoint, tt.own))
		tables, err := unstartedHost(f, hosttest.Queue()).Explain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := tables[0].Policy; !strings.HasPrefix(got, tt.want) {
			t.Errorf("%+v: got the policy %q", tt, got)
		}
	}
}

func TestKeyWithoutKeepOrderIsRefused(t *testing.T) {
	for _, key := range []string{"by_key: k", "by_topic: true"} {
		field, _, _ := strings.Cut(key, ":")
		for choice, refused := range map[string]bool{"": true, "keep_order: true": false, "keep_order: false": false, "lossy: true": false} {
			t.Run(key+"/"+choice, func(t *testing.T) {
				f := load(t, withJournal+"endpoints: {e: {transport: file}}\n"+
					"subscriptions: [{from: e, name: in, exec: cat, workers: 2, "+key+", "+choice+"}]")
				_, err := unstartedHost(f, hosttest.Queue()).Check(t.Context())
				refusal, _ := errors.AsType[*host.StartError](err)
				if (refusal != nil) != refused {
					t.Fatalf("got %v, want a refusal: %t", err, refused)
				}
				if !refused {
					return
				}
				want := "service.yaml:3:60: subscription in of endpoint e: " + field + ": newer messages would overtake"
				if found := refusal.Findings; len(found) != 1 || !strings.HasPrefix(FormatFinding(f, found[0]), want) {
					t.Errorf("got %v, want one finding that starts with %q", found, want)
				}
			})
		}
	}
}

func TestLocalRetriesOverrideTheNacksOfServiceDefaults(t *testing.T) {
	for fields, want := range map[string]core.RetryKind{"": core.RetryNack, "retry: local": core.RetryLocal} {
		f := load(t, withJournal+"endpoints: {e: {transport: nats}}\nsubscriptions: [{from: e, name: in, exec: cat, "+fields+"}]")
		tables, err := unstartedHost(f, hosttest.NATS()).Explain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := tables[0].Profiles[0].Route; got != want {
			t.Errorf("%q: got the route %s, want %s", fields, got, want)
		}
	}
}

func TestServiceDefaultsRetryA404(t *testing.T) {
	for fields, want := range map[string][]string{"backoff: {delays: [1ms]}": {"404@2"}, "lossy: true": nil} {
		f := load(t, fmt.Sprintf(withJournal+"endpoints: {e: {transport: file}}\n"+
			"subscriptions: [{from: e, name: in, http: {url: %q}, forward: {to: e, name: out}, %s}]", statusServer(t, ""), fields))
		b := hosttest.NewBroker(hosttest.WaitLimit(time.Minute))
		s := startFile(t, f, b, tempJournal(t))
		b.Deliver("in", hosttest.Text("404"))
		s.Wait()
		if got := texts(b.Published("out")); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", fields, got, want)
		}
	}
}

func TestFindingSaysThatAValueComesFromServiceDefaults(t *testing.T) {
	for fields, want := range map[string]string{
		"":                "max_attempts (the default with a journal): dead letters from first keep their attempt count of 10",
		"max_attempts: 5": "max_attempts: dead letters from first keep their attempt count of 10, so a limit of 5 allows no retry; use the sum, max_attempts: 15,",
	} {
		f := load(t, withJournal+"endpoints: {e: {transport: file}}\nsubscriptions:\n"+
			"- {from: e, name: first, exec: cat, dead_letter: {to: e, name: in}}\n- {from: e, name: in, exec: cat, "+fields+"}")
		found, err := unstartedHost(f, hosttest.Queue()).Check(t.Context())
		if err != nil || len(found) != 1 {
			t.Fatalf("%q: got %v, %v; want one finding", fields, found, err)
		}
		if got := FormatFinding(f, found[0]); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The test replaces only the handler of the file that longshore init writes.
func TestInitialServiceOutlastsAnAbsentServer(t *testing.T) {
	var up atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !up.Load() {
			panic(http.ErrAbortHandler) // close the connection without a response
		}
		w.Header().Set("Connection", "close") // an idle connection would stop the fake clock
		io.WriteString(w, "shipped")
	}))
	defer server.Close()
	f := load(t, filetest.Text(t, "../cli/init.yaml"))
	f.Subscriptions[0].Handler = config.Handler{HTTP: &config.HTTP{URL: server.URL}}
	// A stream file gives unacked messages to the group's next process. The test broker would
	// keep them for the first host's session.
	source := hosttest.Group()
	source.Unsettled = core.UnsettledOnDisconnect

	for name, restarts := range map[string]bool{"server starts late": false, "rollout stops the server first": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const orders = 20
				up.Store(false)
				b, j := hosttest.NewBroker(hosttest.WaitLimit(time.Hour)), tempJournal(t)
				b.Source("orders", source)
				s := startFile(t, f, b, j)
				b.Deliver("orders", slices.Repeat([]hosttest.Message{hosttest.Text("x")}, orders)...)
				time.Sleep(30 * time.Second)
				if restarts {
					if err := s.Stop(); err != nil {
						t.Fatal(err)
					}
					s = startFile(t, f, b, j)
					time.Sleep(30 * time.Second)
				}
				up.Store(true)
				s.Wait()
				if got := len(b.Published("shipped")); got != orders {
					t.Errorf("shipped %d orders, want %d", got, orders)
				}
			})
		})
	}
}
