// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
	"github.com/longshore-go/longshore/pluginapi"
)

// scenario runs one row of the settlement table through a real host with an in-process transport.
// It compares the transport's calls and the host's log with the row's expected steps.
// The host is lossy and has no journal, because the table describes the rules without any defaults.
type scenario struct {
	row    string // the row's ID in internal/fate/testdata/rows.tsv
	handle func(s *host.Subscription, ran func(payload string), rules ...host.Rule)
	rules  []host.Rule
	// Each payload starts with a digit, which is the message's number in the row.
	payloads []string
	headers  core.Headers
	refuse   string        // the name of a destination that refuses publishes
	delay    time.Duration // the retry delay, which the table's row calls d
	window   int           // 0 selects the default
	ran      []string      // the expected handler calls, in order; "1+2" is a batch
	anyOrder bool          // ignore order within a batch, since simultaneous retries may be reordered
}

// numbers registers f as a handler of single JSON numbers.
func numbers(f func(ctx context.Context, m *host.Message[int]) error) func(*host.Subscription, func(string), ...host.Rule) {
	return func(s *host.Subscription, ran func(string), rules ...host.Rule) {
		host.Handle(s, func(ctx context.Context, m *host.Message[int]) error {
			ran(string(m.Payload()))
			return f(ctx, m)
		}, rules...)
	}
}

// batches registers f as a batch handler of JSON numbers, with the given maximum batch size.
func batches(max int, f func(ms []*host.Message[int]) []error) func(*host.Subscription, func(string), ...host.Rule) {
	return func(s *host.Subscription, ran func(string), rules ...host.Rule) {
		host.HandleBatch(s, max, time.Second, func(_ context.Context, ms []*host.Message[int]) []error {
			var ps []string
			for _, m := range ms {
				ps = append(ps, string(m.Payload()))
			}
			ran(strings.Join(ps, "+"))
			return f(ms)
		}, rules...)
	}
}

// cell returns the expected steps of the row with this id.
func cell(t *testing.T, id string) string {
	t.Helper()
	all, err := outcometable.Read("../../../internal/fate/testdata/rows.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range all {
		if r.ID == id {
			return r.Expected
		}
	}
	t.Fatalf("there is no row %s", id)
	return ""
}

// wanted parses a row's expected steps into a map by delivery. The key "1#2" is message 1's second attempt.
func (r *scenario) wanted(cell string) map[string]string {
	want, all := make(map[string]string), ""
	for part := range strings.SplitSeq(cell, " / ") {
		label, steps, ok := strings.Cut(part, ": ")
		if !ok {
			label, steps = "each", part
		}
		if r.delay > 0 {
			steps = strings.ReplaceAll(steps, "+d(", "+"+r.delay.String()+"(")
		}
		steps = strings.ReplaceAll(steps, "NORUN; ", "") // handler calls are checked separately
		switch n, attempt := strconv.Atoi(label); {
		case attempt == nil:
			want["1#"+strconv.Itoa(n)] = steps
		case label == "each":
			for _, p := range r.payloads {
				want[p[:1]+"#1"] = steps
			}
		case label == "all" && steps == "ERROR(L-PAN)":
			all = steps + "; " // a batch's panic is logged for its first delivery
		case label == "all":
			want["all"] = steps
		default:
			want[strings.TrimPrefix(label, "e")+"#1"] = steps
		}
	}
	first := r.payloads[0][:1] + "#1"
	if all != "" {
		want[first] = all + want[first]
	}
	return want
}

// trace records what the host did with each delivery, in the step notation of the settlement table.
type trace struct {
	mu    sync.Mutex
	began time.Time
	order []string // the deliveries' keys, in order of arrival
	steps map[string][]string
}

func (x *trace) add(key, step string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if slices.Contains(x.steps[key], "REQUEUE") {
		key += ", back" // steps after a requeue belong to the redelivery
	}
	x.steps[key] = append(x.steps[key], step)
}

// keyOf returns a delivery's key, "message#attempt". It reads the attempt from the retry count header.
func keyOf(m core.Message) string {
	n, _ := strconv.Atoi(m.Headers.Value("x-ruststream-retry-count"))
	return fmt.Sprintf("%s#%d", m.Payload[:1], n+1)
}

// watch records the deliveries, verdicts and copies on q. The last argument names a destination that fails.
func (x *trace) watch(q *rig.Queues, refuse string) {
	q.Delivered = func(m core.Message) {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.order = append(x.order, keyOf(m))
	}
	q.Settled = func(m core.Message, v pluginapi.Verdict) {
		x.add(keyOf(m), strings.ToUpper(v.Kind.String()))
	}
	q.Published = func(o pluginapi.Outgoing) *pluginapi.Receipt {
		if o.Message.Name == refuse {
			return rig.RefuseFor(refuse)(o)
		}
		if o.Purpose != pluginapi.PurposeRetry && o.Purpose != pluginapi.PurposeDeadLetter {
			return nil
		}
		key := keyOf(o.Message)
		e, attempt, _ := strings.Cut(key, "#")
		n, _ := strconv.Atoi(attempt)
		name, after := strings.Replace(o.Message.Name, "orders", "own", 1), ""
		if wait := time.Since(x.began); wait > 0 {
			after = "+" + wait.String()
		}
		x.add(fmt.Sprintf("%s#%d", e, n-1), fmt.Sprintf("PUBLISH%s(%s,%d)", after, name, n-1))
		return nil
	}
}

// released records a RELEASE for each delivery without a verdict, because the transport does not see releases.
func (x *trace) released(q *rig.Queues) {
	for _, p := range q.Left("orders") {
		if key := p[:1] + "#1"; !strings.Contains(strings.Join(x.steps[key], " "), "ACK") { // skip an acked original: p is then its retry copy
			x.add(key, "RELEASE")
		}
	}
}

// lineHandler is a slog.Handler that records each log line with a code as a step in the trace.
type lineHandler struct {
	x     *trace
	attrs []slog.Attr
}

func (h lineHandler) Enabled(context.Context, slog.Level) bool { return true }
func (h lineHandler) WithGroup(string) slog.Handler            { return h }
func (h lineHandler) WithAttrs(as []slog.Attr) slog.Handler {
	return lineHandler{h.x, append(h.attrs[:len(h.attrs):len(h.attrs)], as...)}
}

func (h lineHandler) Handle(_ context.Context, r slog.Record) error {
	code, key := "", "all"
	look := func(a slog.Attr) bool {
		switch a.Key {
		case "code":
			code = a.Value.String()
		case "delivery":
			if n, err := strconv.Atoi(a.Value.String()); err == nil {
				h.x.mu.Lock()
				key = h.x.order[n-1]
				h.x.mu.Unlock()
			}
		}
		return true
	}
	for _, a := range h.attrs {
		look(a)
	}
	r.Attrs(look)
	switch code {
	case "", fate.LogDeclared.String(), fate.LogEnd.String(), fate.LogCheck.String(), fate.LogProblem.String():
		return nil
	}
	h.x.add(key, fmt.Sprintf("%v(%s)", r.Level, code))
	return nil
}

// run runs the scenario and compares its trace with the row.
func (r *scenario) run(t *testing.T) {
	t.Helper()
	x := &trace{steps: make(map[string][]string)}
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		x.watch(q, r.refuse)
		h := host.New(host.WithLogger(slog.New(lineHandler{x: x})), host.WithDefaults(host.Lossy()))
		var ran []string
		r.handle(rig.Attach(h, "in", q).Subscription("orders", host.Window(r.window, 0)), func(p string) {
			if r.anyOrder {
				p = strings.Join(slices.Sorted(slices.Values(strings.Split(p, "+"))), "+")
			}
			ran = append(ran, p)
		}, r.rules...)
		for _, p := range r.payloads {
			q.Take(core.Message{Name: "orders", Payload: []byte(p), Headers: r.headers}, nil)
		}
		x.began = time.Now()
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- h.Run(ctx) }()
		synctest.Wait()
		time.Sleep(time.Minute) // all delayed retries fall due within a minute
		stop()
		var e *host.HandlerError
		err := <-done
		x.released(q)
		switch {
		case errors.As(err, &e):
			x.add("1#1", "STOP(the failure)")
		case err != nil:
			t.Errorf("the host ends with %v", err)
		}
		if diff := cmp.Diff(r.ran, ran); diff != "" {
			t.Errorf("ran (-want +got):\n%s", diff)
		}
	})
	got := make(map[string]string)
	for key, steps := range x.steps {
		got[key] = strings.Join(steps, "; ")
	}
	want := r.wanted(cell(t, r.row))
	for key := range got {
		if want[key] == "" && !strings.HasSuffix(key, "#1") { // ignore later attempts that the row does not describe
			delete(got, key)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s %s (-want +got):\n%s", r.row, cell(t, r.row), diff)
	}
}
