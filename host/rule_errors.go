// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/fate"
)

// ErrorMatch selects errors for [OnError]. Create one with [Is], [As] or [When].
// Using the zero value is a startup error.
type ErrorMatch struct {
	description string // shown in findings and by Explain
	match       func(error) bool
	targets     []error      // set by Is
	as          reflect.Type // set by As
	invalid     *problem
}

// Is matches any of errs, using errors.Is.
func Is(errs ...error) ErrorMatch {
	m := ErrorMatch{targets: slices.Clone(errs)}
	texts := make([]string, 0, len(errs))
	for i, e := range errs {
		if e == nil {
			m.invalid = &problem{fmt.Sprintf("argument %d of Is is nil", i+1), "name the errors, such as sql.ErrNoRows"}
			return m
		}
		texts = append(texts, guard.Printable(e).Error())
	}
	if len(errs) == 0 {
		m.invalid = &problem{"Is names no error", "name one, such as sql.ErrNoRows"}
	}
	m.description = "Is(" + strings.Join(texts, ", ") + ")"
	m.match = func(err error) bool {
		return slices.ContainsFunc(m.targets, func(e error) bool { return errors.Is(err, e) })
	}
	return m
}

// As matches errors of type E, using errors.As.
func As[E error]() ErrorMatch {
	t := reflect.TypeFor[E]()
	m := ErrorMatch{as: t, description: "As(" + t.String() + ")"}
	m.match = func(err error) bool {
		var e E
		return errors.As(err, &e)
	}
	if t == reflect.TypeFor[error]() {
		m.invalid = &problem{"As[error] matches every error", "name a type of your own, or use When to match all"}
	}
	return m
}

// When matches errors for which f returns true. f runs on the subscription's
// workers, concurrently if there are several. A panic in f is treated as a handler
// panic.
func When(f func(error) bool) ErrorMatch {
	m := ErrorMatch{description: "When(" + string(caller()) + ")", match: f}
	if f == nil {
		m.invalid = &problem{"When has no function", "pass one"}
	}
	return m
}

// errorClass is one OnError rule.
type errorClass struct {
	ErrorMatch
	reaction Reaction
	location location
}

// OnError sets the outcome for handler errors that match m. It may be repeated, and
// the first match wins. The handler's own rules are tried first, then
// [Endpoint.Defaults], then [WithDefaults]. Unmatched errors are retried. The error
// is always logged (L-ERR). Listing the same [Is] error or [As] type twice is a
// startup error.
//
// OnError does not apply to [Retry], [RetryAfter], [Snooze], [Drop], [DeadLetter]
// or [Leave], nor to panics (see [OnPanic]).
//
// [AsAck] skips the message: replies, [Forward] and other publishes that depend on
// the handler's success are not sent.
func OnError(m ErrorMatch, r Reaction) Rule {
	at := caller()
	return Rule{"OnError", at, func(s *ruleSet) *problem {
		switch {
		case m.invalid != nil:
			return m.invalid
		case m.match == nil:
			return &problem{"matches nothing", "use Is, As or When"}
		}
		s.errorRules = append(s.errorRules, errorClass{m, r, at})
		return checkReaction(r)
	}}
}

// duplicateMatches reports OnError rules that list the same error or type.
func duplicateMatches(classes []errorClass) []Finding {
	var found []Finding
	for i := range classes {
		for j := range classes[:i] {
			if same := classes[j].overlap(&classes[i]); same != "" {
				found = append(found, Finding{
					Option: "OnError", Message: same + " is given twice", Fix: "keep one of them",
					Places: locationStrings(classes[j].location, classes[i].location),
				})
			}
		}
	}
	return found
}

// overlap describes an error or type that both classes list, or returns "".
func (c *errorClass) overlap(other *errorClass) string {
	if c.as != nil && c.as == other.as {
		return c.description
	}
	for _, e := range c.targets {
		if !reflect.TypeOf(e).Comparable() {
			continue
		}
		if slices.ContainsFunc(other.targets, func(o error) bool { return reflect.TypeOf(o).Comparable() && o == e }) { //nolint:errorlint // identity is intended, not errors.Is
			return "Is(" + guard.Printable(e).Error() + ")"
		}
	}
	return ""
}

// matchError applies the first OnError rule that matches err. ok is false if none does.
func (s *ruleSet) matchError(err error) (result settlement.HandlerResult, ok bool, panicked *PanicError) {
	for i := range s.errorRules {
		c := &s.errorRules[i]
		if p := guard.Call(func() { ok = c.match(err) }); p != nil {
			return result, false, (*PanicError)(p)
		}
		if ok {
			return c.reaction.handlerResult(core.CauseError, err), true, nil
		}
	}
	return result, false, nil
}

func (s *ruleSet) errorClasses() []fate.ErrorClass {
	out := make([]fate.ErrorClass, 0, len(s.errorRules))
	for i := range s.errorRules {
		out = append(out, fate.ErrorClass{Match: s.errorRules[i].description, Reaction: s.errorRules[i].reaction.declared()})
	}
	return out
}
