// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/internal/base/guard"
)

// Next is the next step in a [Middleware] chain. Its result has the same meaning as
// that of a [Handler].
type Next func(ctx context.Context, m Incoming) error

// errWrongMessage is the error for middleware that calls next() with a different message.
var errWrongMessage = errors.New("middleware called next with a different message; pass the message it received")

// Middleware wraps the handler with ms, the first outermost. Each function in ms is
// called once per handler at startup. The resulting chain runs for every
// successfully decoded delivery, on the subscription's worker, within [Timeout],
// and before any reply or [Forward] is published. It cannot be used with
// [HandleBatch].
//
// The chain's result is the delivery's outcome. Returning nil without calling next
// acks the message and sends no reply. A panic or runtime.Goexit is treated as a
// handler panic.
//
// The handler receives the context passed to next. Derive it from the one you were
// given. Otherwise shutdown cannot cancel the handler and abandons it at the drain
// limit.
//
// Middleware may call next again with the same message after the previous call
// returns. Messages passed to [Publisher.PublishWith] are then published once per
// successful call. If middleware returns while the handler is still running, its
// result stands, but settlement and the worker wait for the handler to return.
func Middleware(ms ...func(Next) Next) Rule {
	at := caller()
	return Rule{"Middleware", at, func(s *ruleSet) *problem {
		for i, m := range ms {
			s.middleware = append(s.middleware, middlewareEntry{m, at, i + 1})
			if m == nil {
				return &problem{fmt.Sprintf("argument %d is nil", i+1), "pass a function, or remove it"}
			}
		}
		return nil
	}}
}

// middlewareEntry is one argument of the Middleware rule.
type middlewareEntry struct {
	wrap     func(Next) Next
	location location // where the rule was called
	number   int      // argument number, starting at 1
}

// buildChain wraps handler in the middleware, the first outermost. If a middleware
// fails during setup, buildChain returns nil and a finding.
func buildChain(ms []middlewareEntry, handler Next) (next Next, found []Finding) {
	next = handler
	for _, m := range slices.Backward(ms) {
		if m.wrap == nil {
			continue // already reported by the rule
		}
		var c *problem
		next, c = m.apply(next)
		if c != nil {
			return nil, []Finding{{Option: "Middleware", Message: c.message, Fix: c.fix, Places: locationStrings(m.location)}}
		}
	}
	return next, nil
}

// apply wraps inner in the middleware. A panic or a nil result is returned as a
// problem.
func (m *middlewareEntry) apply(inner Next) (next Next, c *problem) {
	if p := guard.Call(func() { next = m.wrap(inner) }); p != nil {
		return nil, &problem{
			fmt.Sprintf("argument %d panicked during setup: %v", m.number, p.Value),
			"fix its arguments, or return an error per delivery instead",
		}
	}
	if next == nil {
		return nil, &problem{fmt.Sprintf("argument %d returned nil", m.number), "make it return a function"}
	}
	return next, nil
}
