// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Next is the next step in a [Middleware] chain. Its result has the same meaning as
// that of a [Handler].
type Next func(ctx context.Context, m Incoming) error

// errForeign is what a handler says that was given somebody else's message.
var errForeign = errors.New("middleware called next with a different message; pass the message it received")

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
			s.middleware = append(s.middleware, wrapper{m, at, i + 1})
			if m == nil {
				return &problem{fmt.Sprintf("argument %d is nil", i+1), "pass a function, or remove it"}
			}
		}
		return nil
	}}
}

// wrapper is one of the functions that Middleware was given.
type wrapper struct {
	wrap   func(Next) Next
	place  place // of the rule
	number int   // in it, from 1 on
}

// chain puts ms around last, the first outermost. It returns nil if one of
// them cannot be built, and what is wrong with it.
func chain(ms []wrapper, last Next) (next Next, found []Finding) {
	next = last
	for _, m := range slices.Backward(ms) {
		if m.wrap == nil {
			continue // complained of with the rule
		}
		var c *problem
		if next, c = m.around(next); c != nil {
			return nil, []Finding{{Option: "Middleware", Message: c.message, Fix: c.fix, Places: places(m.place)}}
		}
	}
	return next, nil
}

// around has m wrap last.
func (m *wrapper) around(last Next) (next Next, c *problem) {
	defer func() {
		if thrown := recover(); thrown != nil {
			next, c = nil, &problem{
				fmt.Sprintf("argument %d panicked during setup: %v", m.number, thrown),
				"fix its arguments, or return an error per delivery instead",
			}
		}
	}()
	if next = m.wrap(last); next == nil {
		return nil, &problem{fmt.Sprintf("argument %d returned nil", m.number), "make it return a function"}
	}
	return next, nil
}
