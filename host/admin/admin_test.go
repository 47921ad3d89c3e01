// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	testToken = "0123456789abcdef"
	readToken = "read-only-0123456"
)

// fixture holds an admin handler, a SQLite journal and a host that has not been started.
type fixture struct {
	t       *testing.T
	host    *host.Host
	orders  *host.Subscription
	journal *journal.Journal
	handler http.Handler
	options Options
	log     strings.Builder
}

func newFixture(t *testing.T) *fixture {
	path := filepath.Join(t.TempDir(), "journal.db")
	j, err := journal.Open(path)
	must(t, err)
	t.Cleanup(func() { j.Close() })
	store, err := journal.OpenAdmin(path)
	must(t, err)
	t.Cleanup(func() { store.Close() })

	f := &fixture{t: t, journal: j, host: host.New(host.WithJournal(j), hosttest.Logger(t))}
	f.orders = f.host.Endpoint("broker", hosttest.NewBroker().Plugin(hosttest.Queue()), nil).Subscription("orders")
	host.Handle(f.orders, func(context.Context, *host.Message[[]byte]) error { return nil })
	metrics := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	f.options = Options{
		Name: "shop", Token: testToken, ReadToken: readToken, Hosts: []string{"Ops.test"}, Inspector: store, Metrics: metrics,
		Logger: slog.New(slog.NewTextHandler(&f.log, nil)),
	}
	f.handler, err = New(f.host, f.options)
	must(t, err)
	return f
}

// request builds an authorized request from "METHOD PATH BODY".
func request(line string) *http.Request {
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	r := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+testToken)
	return r
}

func (f *fixture) serve(r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	f.handler.ServeHTTP(w, r)
	return w
}

// expect checks the status code and a part of the body.
func (f *fixture) expect(r *http.Request, code int, text string) *httptest.ResponseRecorder {
	f.t.Helper()
	w := f.serve(r)
	if w.Code != code || !strings.Contains(w.Body.String(), text) {
		f.t.Errorf("%s %s on %s: got %d %s, want %d and %q", r.Method, r.URL, r.Host, w.Code, w.Body, code, text)
	}
	return w
}

func (f *fixture) decode(line string, into any) {
	f.t.Helper()
	must(f.t, json.Unmarshal(f.expect(request(line), 200, "").Body.Bytes(), into))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestInspectorServesTheJournalRoutes(t *testing.T) {
	f := newFixture(t)
	o := Options{Token: testToken, Inspector: emptyInspector{}}
	var err error
	f.handler, err = New(f.host, o)
	must(t, err)
	f.expect(request("GET /api/v1/status"), 200, `"journal":true`)
	f.expect(request("GET /api/v1/retries"), 200, `"items":[]`)

	o.Journal = new(journal.Admin)
	if _, err := New(f.host, o); err == nil || !strings.Contains(err.Error(), "either Journal or Inspector") {
		t.Errorf("got %v, want an error about two journals", err)
	}
}

type emptyInspector struct{ journal.Inspector }

func (emptyInspector) List(context.Context, journal.Filter, string, int) ([]journal.Entry, error) {
	return nil, nil
}

func TestHealthChecksFollowTheLifecycle(t *testing.T) {
	f := newFixture(t)
	f.expect(request("GET /livez"), 200, "new")
	f.expect(request("GET /readyz"), 503, "host is new")
	s := hosttest.Start(t, f.host)
	f.expect(request("GET /readyz"), 200, `{"ready":true,"state":"serving","reasons":[]}`)
	must(t, s.Stop())
	f.expect(request("GET /livez"), 500, "stopped")
	f.expect(request("GET /readyz"), 503, "host is stopped")
}

func TestReadinessNamesACommandThatCannotStart(t *testing.T) {
	broker := hosttest.NewBroker()
	f := newFixture(t)
	host.Handle(f.host.Endpoint("other", broker.Plugin(hosttest.Queue()), nil).Subscription("mail"), func(context.Context, *host.Message[[]byte]) error {
		return &hostlink.HandlerDownError{Reason: "secret", Recovered: func() bool { return false }}
	})
	hosttest.Start(t, f.host)
	broker.Deliver("mail", hosttest.Text("x"))
	waittest.Until(t, "the host is unready", func() bool { return !f.host.Health().Ready })
	f.expect(request("GET /readyz"), 503, `"reasons":["the command of mail on other cannot start"]`)
}

func TestVerboseReadinessListsProblems(t *testing.T) {
	f := newFixture(t)
	hosttest.Start(t, f.host)
	f.orders.Pause()
	f.expect(request("GET /readyz"), 200, `{"ready":true,"state":"serving","reasons":[]}`)
	f.expect(request("GET /readyz?verbose"), 200, `"problems":[{"kind":"paused"`)
}

func TestOnlyInfrastructureErrorsNeedNoToken(t *testing.T) {
	for kind, want := range map[string]string{"broker": "text", "handlers_failing": "", "circuit_open": "", "of a newer replica": ""} {
		equal(t, withoutToken(host.Problem{Kind: kind, Error: "text"}), host.Problem{Kind: kind, Error: want})
	}
	if got := withoutToken(host.Problem{Kind: "lock", Impact: "psql", Advice: "psql"}); strings.Contains(got.Impact+got.Advice, "psql") {
		t.Errorf("got %+v, want no details of the lock", got)
	}
}

func TestReasonsNameEachProblemOnce(t *testing.T) {
	down := []host.SubscriptionHealth{{Name: "orders", State: host.SubscriptionDown, Reason: "denied"}}
	got := reasons(host.Health{State: host.StateServing, Reason: "journal failed", Endpoints: []host.EndpointHealth{
		{Name: "a", State: host.EndpointRestarting, Reason: "exited", Panic: "panic: boom", Subscriptions: down},
		{Name: "b", State: host.EndpointUp, Subscriptions: down},
	}}, 0)
	equal(t, got, []string{"journal failed", "endpoint a is restarting: exited: panic: boom", "subscription orders on b is down: denied"})
}

func TestReasonsExplainStallsAndWarnings(t *testing.T) {
	since := time.Now().Add(-3*time.Minute - time.Second)
	got := reasons(host.Health{
		State: host.StateServing, Parked: 2, Orphaned: 20,
		Stalls: []host.Stall{
			{WaitsFor: "broker", Endpoint: "a", Reason: "endpoint a is disconnected: no quorum", Since: since},
			{WaitsFor: "destination", Endpoint: "b", Destination: "dead", Reason: "not found", Since: since},
			{WaitsFor: "broker", Endpoint: "b", Subscription: "orders", Reason: "no acks", Since: since},
			{WaitsFor: "pool", Reason: "full", Since: since},
		},
		Endpoints: []host.EndpointHealth{
			{Name: "a", State: host.EndpointDisconnected, Reason: "no quorum"},
			{
				Name: "b", State: host.EndpointUp,
				Failing:       []host.FailingDestination{{Name: "dead", Reason: "not found"}, {Name: "next", Reason: "full", Waiting: 4}},
				Subscriptions: []host.SubscriptionHealth{{Name: "slow", OldestHandler: since}, {Name: "quick", OldestHandler: time.Now()}},
			},
		},
	}, 0)
	equal(t, got, []string{
		"stalled for 3 min at endpoint a, waiting for the broker: endpoint a is disconnected: no quorum",
		"stalled for 3 min at destination dead on b: not found",
		"stalled for 3 min at subscription orders on b, waiting for the broker: no acks",
		"stalled for 3 min, waiting for the pool: full",
		"destination next on b is failing, with 4 waiting: full",
		"a handler of slow on b has been running for 3 min; the log names its message under L-SLOW",
		"stored messages that could not be published, and will be tried again: 2",
		"stored messages whose endpoint or subscription is not configured or is lost: 20",
	})
}

func TestPauseAndResume(t *testing.T) {
	f := newFixture(t)
	hosttest.Start(t, f.host)
	const orders = ` {"endpoint":"broker","subscription":"orders"}`
	f.expect(request("POST /api/v1/subscriptions/pause"+orders), 200, "")
	equal(t, f.orders.Paused(), true)
	f.expect(request("GET /api/v1/status"), 200, `"paused":true`)
	f.expect(request("POST /api/v1/subscriptions/resume"+orders), 200, "")
	f.expect(request("GET /api/v1/subscriptions/pause"+orders), 404, "no API route")
	f.expect(request(`POST /api/v1/subscriptions/pause {"endpoint":"other","subscription":"orders"}`), 404, "no running subscription")
	equal(t, f.orders.Paused(), false)
}

func TestEndpointsCarryTheExplainTables(t *testing.T) {
	f := newFixture(t)
	f.expect(request("GET /api/v1/endpoints"), 200, "[]")
	tables, err := f.host.Explain(t.Context())
	must(t, err)
	want, err := json.Marshal(tables)
	must(t, err)
	hosttest.Start(t, f.host)
	f.expect(request("GET /api/v1/endpoints"), 200, `"explain":`+string(want))
	f.expect(request("GET /api/v1/endpoints"), 200, `"acks":true`)
}

func TestOnlyTheAPINeedsTheToken(t *testing.T) {
	f := newFixture(t)
	codes := map[string]int{
		"GET /livez": 200, "GET /readyz": 503, "GET /metrics": 200, "GET /": 200,
		"GET /api/v1/status": 401, "GET /api/v1/retries?token=" + testToken: 401, "POST /api/v1/dead-letters/delete": 401,
	}
	for _, header := range []string{"", "Bearer ", "Bearer " + testToken + "0", "Basic " + testToken} {
		for line, code := range codes {
			r := request(line)
			r.Header.Set("Authorization", header)
			equal(t, f.expect(r, code, "").Header().Get("Content-Security-Policy"), contentSecurityPolicy)
		}
	}
}

func TestTokenHeaderLeavesAuthorizationToAProxy(t *testing.T) {
	f := newFixture(t)
	const basic = "Basic YWRhOnNlY3JldA=="
	for _, tt := range []struct {
		token, authorization string
		code                 int
		text                 string
	}{
		{testToken, basic, 200, `"name":"shop"}`},
		{readToken, basic, 200, `"read_only":true`},
		{"stale", "Bearer " + readToken, 200, `"read_only":true`},
		{testToken, "Bearer " + readToken, 200, `"name":"shop"}`},
		{"stale", basic, 403, "wrong token"},
		{"", basic, 403, "wrong token"},
	} {
		r := request("GET /api/v1/status")
		r.Header.Set("Longshore-Token", tt.token)
		r.Header.Set("Authorization", tt.authorization)
		challenge := f.expect(r, tt.code, tt.text).Header().Get("WWW-Authenticate")
		equal(t, challenge != "", tt.code == 403)
	}
}

// patterns is a fake mux that records the registered routes, so that tests also cover routes added later.
type patterns []string

func (p *patterns) Handle(pattern string, _ http.Handler) { *p = append(*p, pattern) }

func TestReadTokenOnlyReads(t *testing.T) {
	f := newFixture(t)
	f.store(time.Now(), "x")
	f.addRetry("y")
	f.schedule("z")
	f.startWith(&fixedQueue{length: 1})
	var routes patterns
	register(&routes, f.host, f.options, 0)
	as := func(token, line string) *http.Request {
		r := request(line)
		r.Header.Set("Authorization", "Bearer "+token)
		return r
	}
	for _, route := range routes {
		method, path, ok := strings.Cut(strings.ReplaceAll(route, "{id}", "1"), " ")
		if !ok {
			path = route
		}
		switch path {
		case "/scheduled/show":
			path += "?id=name:z"
		case "/find":
			path += "?q=x"
		case "/queued/1":
			path = "/queued/" + queuedID
		}
		if method == http.MethodGet {
			f.expect(as(readToken, "GET /api/v1"+path), 200, "")
		} else if !slices.Contains(routes, "GET "+path) {
			f.expect(as(readToken, "GET /api/v1"+path+` {"all":true}`), 404, "")
		}
		for _, method := range []string{"POST", "PUT", "PATCH", "DELETE"} {
			f.expect(as(readToken, method+" /api/v1"+path+` {"all":true}`), 403, "read-only")
		}
	}
	equal(t, f.log.String(), "")
	f.expect(as(readToken, "GET /api/v1/status"), 200, `"name":"shop","read_only":true}`)
	f.expect(as(testToken, "GET /api/v1/status"), 200, `"name":"shop"}`)

	var err error
	f.handler, err = New(f.host, Options{ReadToken: readToken})
	must(t, err)
	f.expect(as(readToken, "GET /api/v1/status"), 200, "")
	f.expect(as("", "GET /api/v1/status"), 401, "")
}

func TestEachChangeIsLoggedOnce(t *testing.T) {
	f := newFixture(t)
	f.store(time.Now(), "x", "y")
	f.addRetry("z")
	f.schedule("a\nb")
	id, untested := "1", patterns{}
	register(&untested, f.host, f.options, 0)
	check := func(path, body, want string) {
		t.Helper()
		f.log.Reset()
		f.expect(request("POST /api/v1"+strings.ReplaceAll(path, "{id}", id)+" "+body), 200, "")
		_, got, _ := strings.Cut(f.log.String(), " ")
		action, attrs, _ := strings.Cut(want, " ")
		equal(t, got, `level=INFO msg="admin request" code=L-ADMIN action=`+action+" remote=192.0.2.1:1234 "+attrs+"\n")
		untested = slices.DeleteFunc(untested, func(p string) bool { return p == "POST "+path || !strings.HasPrefix(p, "POST") })
	}
	check("/dead-letters/{id}/edit", `{"payload":{"encoding":"text","data":"private"},"headers":{"a":{"encoding":"text","data":"private"}}}`,
		"edit id=1 payload_changed=true headers=[a] message_id=x")
	check("/replays", `{"ids":["1"]}`, "replay ids=[1] replays=[1]")
	check("/replays/{id}/cancel", "", "cancel-replay id=1")
	check("/dead-letters/export", `{"all":true}`, "export all=true count=2")
	check("/dead-letters/import", "", "import added=0 skipped=0")
	check("/dead-letters/delete", `{"group":"2","until":"2100-01-01T00:00:00Z"}`, "delete group=2 until=2100-01-01T00:00:00.000Z count=1")
	check("/retries/{id}/run-now", "", "run-now id=1")
	check("/retries/{id}/cancel", "", "cancel-retry id=1")
	publishes := stored.HostData{Publishes: stored.EncodePublishes(make([]stored.Outgoing, 1))}
	must(t, f.journal.WriteLocal(t.Context(), localretry.Batch{Add: []localretry.Entry{{Endpoint: "broker", Subscription: "other", State: publishes.Encode()}}}))
	id = "2"
	check("/retries/{id}/park", "", "park-outbox id=2 retry=3")
	check("/scheduled/send-now", `{"id":"name:a\nb"}`, `send-now id="name:a\nb"`)
	check("/scheduled/cancel", `{"id":"name:a\nb"}`, `cancel-scheduled id="name:a\nb"`)
	f.startWith(&fixedQueue{length: 1})
	id = queuedID
	check("/queued/{id}/run-now", "", "run-now id="+id)
	check("/queued/{id}/cancel", "", "cancel-queued id="+id)
	check("/queued/purge", `{"endpoint":"db","topic":"a/b ~","confirm":true}`, `purge endpoint=db topic="a/b ~" group="" count=1`)
	const orders = `{"endpoint":"broker","subscription":"orders"}`
	check("/subscriptions/pause", orders, "pause endpoint=broker subscription=orders")
	check("/subscriptions/resume", orders, "resume endpoint=broker subscription=orders")
	equal(t, untested, patterns{})
}

func TestAChangeThatFailsInTheJournalIsLogged(t *testing.T) {
	f := newFixture(t)
	must(t, f.options.Inspector.(*journal.Admin).Close())
	f.expect(request(`POST /api/v1/dead-letters/delete {"all":true}`), 500, "closed")
	f.expect(request(`POST /api/v1/dead-letters/export {"all":true}`), 500, "closed")
	equal(t, strings.Count(f.log.String(), "all=true count=0 error="), 2)
}

func TestEmptyTokenDisablesTheAPIAndTheConsole(t *testing.T) {
	handler, err := New(host.New(), Options{})
	must(t, err)
	f, r := fixture{t: t, handler: handler}, request("GET /api/v1/status")
	r.Header.Set("Authorization", "Bearer ")
	f.expect(r, 403, "the API is disabled")
	f.expect(request("GET /"), 403, "and the console with it")
}

func TestCrossSiteChangesAreRefused(t *testing.T) {
	f := newFixture(t)
	for name, value := range map[string]string{"Origin": "http://localhost:8000", "Sec-Fetch-Site": "same-site"} {
		r := request(`POST /api/v1/dead-letters/delete {"all":true}`)
		r.Header.Set(name, value)
		f.expect(r, 403, "cross-origin")
	}
}

func TestUnknownHostNamesAreRefused(t *testing.T) {
	f := newFixture(t)
	for _, tt := range []struct {
		local, host, path string
		want              int
	}{
		{"127.0.0.1", "[::1]:9090", "/api/v1/status", 200},
		{"127.0.0.1", "ops.TEST:443", "/api/v1/status", 200},
		{"127.0.0.1", "localhost.other.test", "/", 403},
		{"127.0.0.1", "other.test", "/metrics", 403},
		{"192.0.2.1", "other.test", "/metrics", 200},
		{"192.0.2.1", "other.test", "/api/v1/status", 403},
	} {
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(tt.local)})
		r := request("GET " + tt.path).WithContext(ctx)
		r.Host = tt.host
		f.expect(r, tt.want, "")
	}
}

func TestNewRejectsBadOptions(t *testing.T) {
	for want, o := range map[string]Options{
		"at least 16": {Token: "short"}, "no spaces": {Token: testToken + "\n"}, "without a scheme or port": {Hosts: []string{"ops.test:80"}},
		"invalid read-only": {ReadToken: "short"}, "equals the full one": {Token: testToken, ReadToken: testToken},
		`cannot redact "payload"`: {Redact: []string{"errors", "payload"}}, "would be ignored": {UserHeader: "Remote-User"},
		`proxy "ops.test"`: {Proxies: []string{"ops.test"}}, `proxy "fe80::1%eth0"`: {Proxies: []string{"fe80::1%eth0"}},
		`proxy "::ffff:0:0/8"`: {Proxies: []string{"::ffff:0:0/8"}}, "invalid admin user header": {Proxies: []string{"::1"}, UserHeader: "User:"},
		"may hold credentials": {Proxies: []string{"::1"}, UserHeader: "Longshore-Token"},
	} {
		if _, err := New(host.New(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
