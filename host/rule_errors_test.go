// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/fate"
)

var (
	errGone  = errors.New("gone")
	errOther = errors.New("other")
)

// odd is an error type that is not comparable with ==.
type odd []string

func (odd) Error() string { return "odd" }

func TestOnErrorMapsErrorsToOutcomes(t *testing.T) {
	after := func(d time.Duration) settlement.HandlerResult {
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, Cause: core.CauseError, After: d}}
	}
	kind := func(k core.OutcomeKind) settlement.HandlerResult {
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: k, Cause: core.CauseError}}
	}
	never := kind(core.OutcomeRetry)
	never.Spent = true
	panicked := settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CausePanic}, Thrown: "broken match"}
	constant := Backoff(Constant(time.Second).Jitter(0))
	for name, c := range map[string]struct {
		rules []Rule
		err   error
		want  settlement.HandlerResult
	}{
		"no match":               {[]Rule{OnError(Is(errGone), AsDrop)}, errOther, kind(core.OutcomeRetry)},
		"Is":                     {[]Rule{OnError(Is(errOther, errGone), AsDrop)}, errGone, kind(core.OutcomeDrop)},
		"Is, wrapped":            {[]Rule{OnError(Is(errGone), AsDrop)}, fmt.Errorf("find: %w", errGone), kind(core.OutcomeDrop)},
		"Is, joined":             {[]Rule{OnError(Is(errGone), AsDrop)}, errors.Join(errOther, errGone), kind(core.OutcomeDrop)},
		"Is, inside a PathError": {[]Rule{OnError(Is(fs.ErrNotExist), AsDrop)}, &fs.PathError{Err: fs.ErrNotExist}, kind(core.OutcomeDrop)},
		"As":                     {[]Rule{OnError(As[*net.OpError](), AsRetryAfter(time.Minute))}, fmt.Errorf("send: %w", &net.OpError{Err: errGone}), after(time.Minute)},
		"As an interface":        {[]Rule{OnError(As[net.Error](), AsAck)}, &net.DNSError{IsTimeout: true}, kind(core.OutcomeAck)},
		"When":                   {[]Rule{OnError(When(func(err error) bool { return err == errGone }), AsDeadLetter)}, errGone, kind(core.OutcomeDeadLetter)}, //nolint:errorlint // compare by identity
		"the first match wins":   {[]Rule{OnError(Is(errOther), AsAck), OnError(When(func(error) bool { return true }), AsDrop), OnError(Is(errGone), AsAck)}, errGone, kind(core.OutcomeDrop)},
		"never retried":          {[]Rule{OnError(Is(errGone), NeverRetry), constant}, errGone, never},
		"a retry backs off":      {[]Rule{OnError(Is(errGone), AsRetry), constant}, errGone, after(time.Second)},
		"an explicit delay overrides the backoff": {[]Rule{OnError(Is(errGone), AsRetryAfter(0)), constant}, errGone, after(0)},
		"stop":                            {[]Rule{OnError(Is(errGone), FailFast)}, errGone, kind(core.OutcomeFailFast)},
		"an explicit outcome wins":        {[]Rule{OnError(Is(errGone), AsDrop)}, DeadLetter(errGone), kind(core.OutcomeDeadLetter)},
		"a wrapped explicit outcome wins": {[]Rule{OnError(Is(errGone), AsDrop)}, fmt.Errorf("ship: %w", RetryAfter(time.Hour, errGone)), after(time.Hour)},
		"a match that panics":             {[]Rule{OnError(When(func(error) bool { panic("broken match") }), AsDrop)}, errGone, panicked},
		"an incomparable error":           {[]Rule{OnError(Is(odd{"a"}), AsDrop)}, odd{"a"}, kind(core.OutcomeRetry)},
	} {
		t.Run(name, func(t *testing.T) {
			rules, found := resolveRules(c.rules, nil)
			if len(found) > 0 {
				t.Fatal(found)
			}
			calls := outcomeMapper{rules: &rules}
			got := calls.classify(t.Context(), &settlement.Delivery{Number: 1}, c.err)
			if got.Err == nil {
				t.Error("the result has no error")
			}
			if diff := cmp.Diff(c.want, got, cmpopts.IgnoreFields(settlement.HandlerResult{}, "Err", "Stack")); diff != "" {
				t.Errorf("result (-want +got):\n%s", diff)
			}
		})
	}
}

// OnError applies neither to a panic, which OnPanic handles, nor to a handler that shutdown has cancelled.
func TestOnErrorIgnoresPanicsAndShutdown(t *testing.T) {
	rules, _ := resolveRules([]Rule{OnError(When(func(error) bool { return true }), AsDrop), OnPanic(NeverRetry)}, nil)
	calls := outcomeMapper{rules: &rules}
	ctx, cancel := context.WithCancel(t.Context())
	got := calls.classify(ctx, &settlement.Delivery{}, fmt.Errorf("middleware: %w", &PanicError{Value: "x"}))
	if got.Outcome != (core.Outcome{Kind: core.OutcomeRetry, Cause: core.CausePanic}) || !got.Spent {
		t.Errorf("a panic is %+v", got)
	}
	cancel()
	if got := calls.classify(ctx, &settlement.Delivery{}, errGone); got.Outcome.Kind != core.OutcomeLeave {
		t.Errorf("after cancellation got %+v, want Leave", got)
	}
}

func TestErrorMatchesThatAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		rules  []Rule
		places int
	}{
		"the zero match":        {[]Rule{OnError(ErrorMatch{}, AsDrop)}, 1},
		"Is of nothing":         {[]Rule{OnError(Is(), AsDrop)}, 1},
		"Is of nil":             {[]Rule{OnError(Is(errGone, nil), AsDrop)}, 1},
		"As of every error":     {[]Rule{OnError(As[error](), AsDrop)}, 1},
		"When without function": {[]Rule{OnError(When(nil), AsDrop)}, 1},
		"no reaction":           {[]Rule{OnError(Is(errGone), -77)}, 1},
		"the same error":        {[]Rule{OnError(Is(errGone), AsDrop), OnError(Is(errOther, errGone), AsAck)}, 2},
		"the same type":         {[]Rule{OnError(As[*net.OpError](), AsDrop), OnError(As[*net.OpError](), AsAck)}, 2},
		"different matches":     {[]Rule{OnError(Is(errGone), AsDrop), OnError(Is(errOther), AsAck), OnError(As[*net.OpError](), AsAck), OnError(As[net.Error](), AsAck)}, 0},
		"incomparable errors":   {[]Rule{OnError(Is(odd{"a"}), AsDrop), OnError(Is(odd{"a"}), AsAck)}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			_, found := resolveRules(c.rules, nil)
			n := 0
			for _, f := range found {
				n += len(f.Places)
				if f.Option != "OnError" || f.Message == "" || f.Fix == "" {
					t.Errorf("%+v lacks the option, a message or a fix", f)
				}
				for _, p := range f.Places {
					if !strings.HasPrefix(p, "host/rule_errors_test.go:") {
						t.Errorf("place %q is not where the rule was given", p)
					}
				}
			}
			if n != c.places {
				t.Errorf("%d places in %v, want %d", n, found, c.places)
			}
		})
	}
}

func TestErrorMatchesAreDescribedForExplain(t *testing.T) {
	rules, _ := resolveRules([]Rule{
		OnError(Is(errGone, errOther), NeverRetry), OnError(As[*net.OpError](), AsRetryAfter(time.Second)),
		OnError(When(func(error) bool { return false }), AsAck),
	}, nil)
	classes := rules.errorClasses()
	if m := classes[2].Match; !strings.HasPrefix(m, "When(host/rule_errors_test.go:") {
		t.Errorf("When is %q", m)
	}
	classes[2].Match = "When"
	want := []fate.ErrorClass{
		{Match: "Is(gone, other)", Reaction: fate.Reaction{Outcome: core.Outcome{Kind: core.OutcomeRetry}, Spent: true}},
		{Match: "As(*net.OpError)", Reaction: fate.Reaction{Outcome: core.Outcome{Kind: core.OutcomeRetryAfter, After: time.Second}}},
		{Match: "When", Reaction: fate.Reaction{Outcome: core.Outcome{Kind: core.OutcomeAck}}},
	}
	if diff := cmp.Diff(want, classes); diff != "" {
		t.Errorf("classes (-want +got):\n%s", diff)
	}
}
