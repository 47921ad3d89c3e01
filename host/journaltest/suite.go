// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
)

// suite holds one subtest and its store. A field for an optional interface is nil if the store lacks it.
type suite struct {
	testing.TB
	ctx    context.Context
	opener func() (Store, error)
	closer func() error

	journal host.Journal
	counter dlq.Counter
	admin   journal.Inspector
	editor  journal.Editor
	renamer operator.Renamer
	named   schedule.Store
	builtin operator.Builtin
}

func (s *suite) open() {
	store, err := s.opener()
	if err != nil {
		s.Fatalf("open the store: %v", err)
	}
	if store.Journal == nil {
		s.Fatal("open the store: Store.Journal is nil: set it to the journal to test")
	}
	s.journal, s.admin, s.closer = store.Journal, store.Inspector, store.Close
	parts := durable.PartsOf(s.journal)
	s.counter, s.named = parts.Counter, parts.Named
	tools := operator.Of(s.admin)
	s.editor, s.renamer, s.builtin = tools.Editor, tools.Renamer, tools.Builtin
}

func (s *suite) close() {
	if s.closer == nil {
		return
	}
	if err := s.closer(); err != nil {
		s.Errorf("close the store: %v", err)
	}
	s.closer = nil
}

func (s *suite) reopen() {
	s.close()
	s.open()
}

// failedCall is the panic value of must and mustSucceed. check.run turns it into a test
// failure.
type failedCall string

// must returns the result of a call that has to succeed.
func must[T any](v T, err error) T {
	failOn(err)
	return v
}

// mustSucceed is like must, for a call without a result.
func mustSucceed(err error) { failOn(err) }

func failOn(err error) {
	if err != nil {
		_, file, line, _ := runtime.Caller(2)
		panic(failedCall(fmt.Sprintf("the call at %s:%d: got error %s, want none", filepath.Base(file), line, formatValue(err.Error()))))
	}
}

// equal fails the subtest if got differs from want. The argument what is the start of the failure message.
func equal[T any](s *suite, what string, got, want T) {
	s.Helper()
	if d := difference(got, want); d != "" {
		s.Fatalf("%s: %s", what, d)
	}
}

// expectError ends the subtest unless err matches want. A nil want matches any error.
func (s *suite) expectError(what string, err, want error) {
	s.Helper()
	switch {
	case want != nil && !errors.Is(err, want):
		s.Fatalf("%s: got error %v, want one that matches %q", what, err, want)
	case err == nil:
		s.Fatalf("%s: got no error, want one", what)
	}
}

// errorOf returns only the error of a call that also returns a value.
func errorOf[T any](_ T, err error) error { return err }

// mapSlice returns the results of f for each element.
func mapSlice[T, U any](all []T, f func(T) U) (mapped []U) {
	for _, v := range all {
		mapped = append(mapped, f(v))
	}
	return mapped
}
