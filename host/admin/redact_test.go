// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/testkit/scheduletest"
)

// Marker strings, one for each part of a message that can be redacted. keyCanary marks keys and types.
const (
	payloadCanary = "PAYLOADCANARY"
	headerCanary  = "HEADERCANARY"
	errorCanary   = "ERRORCANARY"
	keyCanary     = "KEYCANARY"
)

func (f *fixture) redact(parts ...string) {
	f.options.Redact = parts
	var err error
	f.handler, err = New(f.host, f.options)
	must(f.t, err)
}

// withOutbox wraps a SQLite journal, and adds a fake outbox that holds one message.
type withOutbox struct {
	*journal.Admin
	operator.Outbox
	entry journal.Entry
}

func (o withOutbox) ListOutbox(context.Context, operator.OutboxFilter, int) ([]journal.Entry, error) {
	return []journal.Entry{o.entry}, nil
}

var _ operator.Replicated = withOutbox{}

func (withOutbox) Service() string { return "shop" }

func (withOutbox) Services(context.Context) (names, others []string, _ error) { return nil, nil, nil }

func (withOutbox) CountDelayed(context.Context) (map[core.Destination]int, error) { return nil, nil }

func (withOutbox) HasMark(context.Context, []byte) (bool, error)               { return false, nil }
func (withOutbox) Forget(context.Context, core.Destination, bool) (int, error) { return 0, nil }

func (withOutbox) CountOutbox(context.Context, operator.OutboxFilter) (int, int64, error) {
	return 0, 0, nil
}

func (withOutbox) MarkRate(context.Context, time.Duration) (float64, error) { return 0, nil }
func (withOutbox) ParkOutbox(context.Context, string) (string, error)       { return "9", nil }

func (withOutbox) DeleteOutbox(context.Context, operator.OutboxFilter) (int, error) { return 1, nil }

// newCanaryFixture stores every kind of message, with a marker string in each part that can be redacted.
func newCanaryFixture(t *testing.T) *fixture {
	f, ctx := newFixture(t), t.Context()
	store := f.options.Inspector.(*journal.Admin)
	to := core.Destination{Endpoint: "broker", Name: "orders"}
	scheduletest.Add(t, f.journal, to, map[string]string{"z": payloadCanary})
	m := core.Message{Payload: []byte("\x00\x00\x00\x00\x07" + payloadCanary), Headers: core.Headers{
		{Name: core.IDHeader, Value: []byte("m-1")},
		{Name: "note", Value: []byte(headerCanary)},
		{Name: "partition-key", Value: []byte(headerCanary)},
		{Name: strings.ToUpper(core.ReasonHeader), Value: []byte(errorCanary)},
		{Name: core.TypeHeader, Value: []byte(keyCanary)},
	}}
	later, history := time.Now().Add(time.Hour), []dlq.Attempt{{Number: 1, Error: errorCanary}}
	letter := dlq.Letter{
		Endpoint: "broker", Subscription: "orders", MessageID: m.ID(), Message: m, Time: time.Now(), Error: errorCanary,
		Details: dlq.Details{Stack: errorCanary, History: history, Type: keyCanary, Identity: []byte(keyCanary)},
	}
	must(t, f.journal.WriteLocal(ctx, localretry.Batch{
		DeadLetters: []localretry.DeadLetter{{Letter: letter, HoldKey: keyCanary}, {Letter: letter}},
		Add:         []localretry.Entry{{Endpoint: "broker", Subscription: "orders", Message: m, Due: later, OrderKey: keyCanary, History: history}},
	}))
	must(t, store.EditDeadLetter(ctx, "1", m.Headers, []byte("edited "+payloadCanary)))
	parked := host.JournalEntry{Copy: host.Copy{To: to, Message: m, Subscription: "orders", History: history}, Due: later, Failures: 1, Reason: errorCanary}
	_, err := f.journal.Write(ctx, host.JournalBatch{Add: []host.JournalEntry{parked}})
	must(t, err)
	for id, progress := range map[string]dlq.Progress{
		"1": {Stop: errorCanary},
		"2": {Checkpoint: new(dlq.Checkpoint), Waiting: 1, Due: later, Error: errorCanary},
	} {
		replays, err := store.RequestReplay(ctx, journal.DeadLetterFilter{IDs: []string{id}}, dlq.ReplayOptions{})
		must(t, err)
		must(t, f.journal.RecordReplay(ctx, replays[0].ID, progress))
	}
	parked.ID = "outbox-1"
	f.options.Inspector = withOutbox{Admin: store, entry: journal.Entry{JournalEntry: parked}}
	return f
}

// callEveryRoute calls every route and returns the concatenated response bodies. It calls the GET routes
// first, and the routes that delete messages last.
func (f *fixture) callEveryRoute() string {
	var routes patterns
	register(&routes, f.host, f.options, 0)
	slices.SortFunc(routes, func(a, b string) int { return strings.Compare(b, a) })
	var all strings.Builder
	for _, method := range []string{"GET", "POST"} {
		for _, route := range routes {
			pattern, ok := strings.CutPrefix(route, method+" ")
			if !ok {
				continue
			}
			arguments := ` {"all":true}`
			switch pattern {
			case "/scheduled/show":
				arguments = "?id=name:z"
			case "/find":
				arguments = "?q=m-1"
			}
			for _, id := range []string{"1", "2", "outbox-1", queuedID} {
				all.WriteString(f.serve(request(method + " /api/v1" + strings.ReplaceAll(pattern, "{id}", id) + arguments)).Body.String())
			}
		}
	}
	return all.String()
}

// shows reports whether response contains canary, as text, hex or base64.
func shows(response, canary string) bool {
	forms := []string{canary, hex.EncodeToString([]byte(canary)), base64.RawStdEncoding.EncodeToString([]byte(canary))}
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(response, form) })
}

func TestNoRouteShowsARedactedPart(t *testing.T) {
	for part, want := range map[string][]string{
		"payloads": {headerCanary, errorCanary},
		"headers":  {payloadCanary, errorCanary},
		"errors":   {payloadCanary, headerCanary, keyCanary},
	} {
		t.Run(part, func(t *testing.T) {
			f := newCanaryFixture(t)
			f.startWith(&fixedQueue{length: 1})
			f.redact(part)
			responses := f.callEveryRoute()
			shown := slices.DeleteFunc([]string{payloadCanary, headerCanary, errorCanary, keyCanary}, func(c string) bool { return !shows(responses, c) })
			equal(t, shown, want)
		})
	}
}

func TestEveryPageLoadsUnderRedaction(t *testing.T) {
	f := newCanaryFixture(t)
	hosttest.Start(t, f.host)
	var routes patterns
	register(&routes, f.host, f.options, 0)
	get := func(parts ...string) (codes map[string]int, endpoints []any) {
		f.redact(parts...)
		codes = make(map[string]int)
		for _, route := range routes {
			if pattern, ok := strings.CutPrefix(route, "GET "); ok {
				codes[pattern] = f.serve(request("GET /api/v1" + strings.ReplaceAll(pattern, "{id}", "1"))).Code
			}
		}
		f.decode("GET /api/v1/endpoints", &endpoints)
		return codes, endpoints
	}
	wantCodes, wantEndpoints := get()
	codes, endpoints := get(partNames...)
	equal(t, codes, wantCodes)
	equal(t, endpoints, wantEndpoints)
}

func TestRedactionKeepsANameThatHasAColon(t *testing.T) {
	h := host.Health{State: host.StateServing, Endpoints: []host.EndpointHealth{{Name: "a: b", State: host.EndpointDisconnected, Reason: "secret"}}}
	equal(t, reasons(h, hideErrors), []string{"endpoint a: b is disconnected: [redacted]"})
}

func TestRedactedPartsAreMarked(t *testing.T) {
	f := newCanaryFixture(t)
	f.redact("errors", "headers", "payloads", "errors")
	var status Status
	f.decode("GET /api/v1/status", &status)
	equal(t, status.Redacted, []string{"payloads", "headers", "errors"})
	var l deadLetter
	f.decode("GET /api/v1/dead-letters/1", &l)
	hidden := excerpt{Encoding: "redacted"}
	equal(t, []excerpt{l.Payload, l.Key, l.HeldKey}, []excerpt{hidden, hidden, hidden})
	equal(t, l.Headers[1], header{Name: "note", Value: hidden})
	equal(t, []string{l.Error, l.Type, l.History[0].Error}, []string{"[redacted]", "[redacted]", "[redacted]"})
	f.expect(request("GET /api/v1/dead-letters/9"), 404, "9")
}

func TestSearchesOfARedactedPartAreRefusedWithoutReadingTheJournal(t *testing.T) {
	f := newFixture(t)
	must(t, f.options.Inspector.(*journal.Admin).Close())
	for query, refusedBy := range map[string]string{
		"dead-letters?text=a":         "payloads headers errors",
		"dead-letters?text=&t%65xt=a": "payloads headers errors",
		"dead-letters?error=a":        "errors",
		"dead-letters?message_id=a":   "",
		"find?text=a":                 "payloads headers errors",
		"find?key=a":                  "payloads headers",
		"queued?key=a":                "payloads headers",
		"retries?key=a":               "payloads headers",
		"retries?key=":                "",
		"held-keys?key=a":             "payloads headers",
	} {
		for _, part := range partNames {
			f.redact(part)
			if strings.Contains(refusedBy, part) {
				f.expect(request("GET /api/v1/"+query), 403, "the service redacts "+part)
			} else {
				f.expect(request("GET /api/v1/"+query), 500, "closed")
			}
		}
	}
}

// When a POST route is added, this test fails until redaction refuses the route or it is listed as harmless.
func TestRedactionRefusesTheActionsThatCouldRevealAMessage(t *testing.T) {
	f := newCanaryFixture(t)
	f.redact("headers")
	var routes patterns
	register(&routes, f.host, f.options, 0)
	harmless := []string{"pause", "resume", "run-now", "send-now", "cancel", "park", "delete", "purge", "replays"}
	for _, route := range routes {
		pattern, isAction := strings.CutPrefix(route, "POST ")
		if isAction && !slices.Contains(harmless, path.Base(pattern)) {
			f.expect(request("POST /api/v1"+strings.ReplaceAll(pattern, "{id}", "1")+` {"all":true}`), 403, "redacts headers: use longshore ")
		}
	}
	f.expect(request(`POST /api/v1/dead-letters/delete {"all":true}`), 200, `"deleted":2`)
}

func TestRedactionWithholdsAResponseThatItCannotRead(t *testing.T) {
	f := fixture{t: t, handler: hideErrors.filter(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		w.Write([]byte("{}\n{}\n"))
	}))}
	f.expect(request("GET /new"), 403, "this route is disabled")
}

// fill sets every string in v to the name of its type and field, such as "<Stall.Reason>".
func fill(v reflect.Value, name string) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("<" + name + ">")
	case reflect.Slice:
		v.Grow(1)
		v.SetLen(1)
		fill(v.Index(0), name)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(value, v.Type().Name()+"."+field.Name)
			}
		}
	default:
	}
}

// When a string field is added to Health, this test fails until the field is redacted or listed as harmless.
func TestRedactedHealthQuotesNoErrors(t *testing.T) {
	var stopped, serving host.Health
	fill(reflect.ValueOf(&stopped).Elem(), "")
	fill(reflect.ValueOf(&serving).Elem(), "")
	serving.State = host.StateServing
	serving.Endpoints[0].State, serving.Stalls = host.EndpointUp, nil
	harmless := regexp.MustCompile(`\.(Name|State|Endpoint|Subscription|Destination|Transport|WaitsFor|OutboxID|Replicas|Problem)>|<Problem\.(Kind|Headline|Impact|Advice|Messages|MessageID)>`)
	for _, h := range []host.Health{stopped, serving} {
		f := fixture{t: t, handler: hideErrors.filter(jsonHandler(func(*http.Request) (any, error) {
			return Status{Health: h, Reasons: reasons(h, hideErrors)}, nil
		}))}
		body := f.expect(request("GET /status"), 200, "Problem.Headline").Body.String()
		body = strings.NewReplacer(`\u003c`, "<", `\u003e`, ">").Replace(body)
		shown := regexp.MustCompile(`<[\w.]+>`).FindAllString(body, -1)
		equal(t, slices.DeleteFunc(shown, harmless.MatchString), []string{})
	}
}

func TestReadinessIsRedacted(t *testing.T) {
	f := newFixture(t)
	f.redact("errors")
	f.host.Endpoint("broker", host.Plugin{}, nil)
	if f.host.Run(t.Context()) == nil {
		t.Fatal("Run succeeded with an invalid endpoint, want an error")
	}
	f.expect(request("GET /readyz"), 503, `"host is stopped: [redacted]"`)
}
