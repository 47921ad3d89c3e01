// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/cmd/longshore/internal/command"
	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// errorRule maps a handler's failure, such as an exit status, to an outcome.
type errorRule struct {
	failure  error
	reaction host.Reaction
}

// handlerRules returns the rules that map the errors of a subscription's handlers to outcomes.
func handlerRules(f *config.File, s *config.Subscription, o Options) []host.Rule {
	var commands, workers, servers ruleMerger
	for _, r := range s.Routes() {
		switch {
		case r.Exec != nil && r.Exec.Persistent:
			workers.add(r.Type, errorRule{command.Outcome(config.OutcomeDeadLetter), host.AsDeadLetter})
		case r.Exec != nil:
			commands.add(r.Type, execRules(exitOutcomes(f, r))...)
		case r.HTTP != nil:
			servers.add(r.Type, httpRules(statusOutcomes(f, r))...)
		}
	}
	// A status such as 404 must precede its class 4xx, even if an earlier type added the class.
	slices.SortStableFunc(servers.rules, func(a, b errorRule) int { return strings.Compare(a.failure.Error(), b.failure.Error()) })
	rs := slices.Concat(commands.merged(), workers.merged(), servers.merged())
	// Stop the service if a command cannot start. Omit the rule for longshore explain, which lists only
	// the outcomes of messages.
	if o.Resources != nil && commands.handlers+workers.handlers > 0 {
		rs = append(rs, host.OnError(host.Is(command.ErrStart), host.FailFast))
	}
	return rs
}

// ruleMerger combines the rules of handlers of one kind, because the host takes one list for all types.
type ruleMerger struct {
	handlers int
	rules    []errorRule
	types    map[errorRule][]string
}

func (m *ruleMerger) add(typeName string, rules ...errorRule) {
	if m.types == nil {
		m.types = make(map[errorRule][]string)
	}
	m.handlers++
	for _, r := range rules {
		if m.types[r] == nil {
			m.rules = append(m.rules, r)
		}
		m.types[r] = append(m.types[r], typeName)
	}
}

// merged returns each rule once. A rule that only some handlers have is limited to their types.
func (m *ruleMerger) merged() (rs []host.Rule) {
	for _, r := range m.rules {
		target := r.failure
		if types := m.types[r]; len(types) < m.handlers {
			target = &someTypesError{r.failure, types}
		}
		rs = append(rs, host.OnError(host.Is(target), r.reaction))
	}
	return rs
}

// someTypesError is a target for errors.Is. It matches a failure of the handlers of the listed types.
type someTypesError struct {
	failure error
	types   []string
}

// Error returns the rule's name in longshore explain; see errorRuleName.
func (e *someTypesError) Error() string {
	quoted := make([]string, len(e.types))
	for i, name := range e.types {
		quoted[i] = strconv.Quote(name)
	}
	return e.failure.Error() + " for " + strings.Join(quoted, " and ")
}

// typedError is a handler's error with the type of its message.
type typedError struct {
	error
	typeName string
}

func (e *typedError) Unwrap() error { return e.error }

func (e *typedError) Is(target error) bool {
	some, ok := target.(*someTypesError)
	return ok && slices.Contains(some.types, e.typeName) && errors.Is(e.error, some.failure)
}

// withTypedErrors lets rules match the errors of handle by type. handle may be nil.
func withTypedErrors(handle host.Handler[core.Message]) host.Handler[core.Message] {
	if handle == nil {
		return nil
	}
	return func(ctx context.Context, m *host.Message[core.Message]) error {
		if err := handle(ctx, m); err != nil {
			return &typedError{err, m.Type()}
		}
		return nil
	}
}
