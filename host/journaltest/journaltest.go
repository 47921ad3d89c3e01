// SPDX-License-Identifier: Apache-2.0

// Package journaltest checks that a journal keeps the contracts of [host.Journal] and of the
// optional interfaces that it implements. Longshore's SQLite and PostgreSQL journals pass it.
//
// A journal must accept any bytes and 10 kB strings in names, keys, headers and errors. It must
// also accept a batch that is written twice, as after a lost reply to a commit. Entries that are
// due at the same time may come in any order, and local claims may omit followers.
//
// # Caveats
//
// The suite uses one host at a time, and cannot make a database fail or lose power. Test
// durability, failed transactions and takeovers between replicas yourself.
package journaltest

import (
	"slices"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
)

// Store is an open journal.
type Store struct {
	// Journal is the value for [host.WithJournal].
	Journal host.Journal
	// Inspector reads and changes the same data. It is optional.
	Inspector journal.Inspector
	// Close closes both, as after a clean shutdown. It is optional.
	Close func() error
}

// Run runs the suite as subtests of t. Each subtest calls create once. It must set up an empty
// database and return a function that opens it. To simulate a restart, the subtest closes the
// [Store] and calls that function again. The subtests run one at a time, unless create calls
// t.Parallel.
//
// A subtest is skipped if it needs an Inspector, a [journal.Editor] or a method like
// [journal.Admin.Move] that the store lacks. Those for scheduled messages and erasure run only on
// the built-in journals, and on types that embed one. Those for waits run only if the store groups
// its entries by Awaits.
//
// IDs can have any form. Times may be rounded to a second.
func Run(t *testing.T, create func(t *testing.T) (open func() (Store, error))) {
	for _, c := range allChecks() {
		t.Run(c.name, func(t *testing.T) { c.run(t, create(t)) })
	}
}

func allChecks() []check {
	return slices.Concat(copyChecks, letterChecks, editChecks, replayChecks, localChecks, adminChecks, renameChecks,
		scheduleChecks, scheduleAdminChecks, eraseChecks, waitChecks, modelChecks())
}

// requirements is the set of optional interfaces that a check needs.
type requirements int

const (
	needsInspector requirements = 1 << iota
	needsEditor
	needsRenamer
	needsSchedule
	needsErasure
	needsWaits
)

// check is one subtest.
type check struct {
	name  string
	needs requirements
	body  func(s *suite)
}

func (c check) run(tb testing.TB, open func() (Store, error)) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case failedCall:
			tb.Fatal(string(p))
		default:
			panic(p)
		}
	}()
	s := &suite{TB: tb, ctx: tb.Context(), opener: open}
	s.open()
	defer s.close()
	for _, part := range []struct {
		need requirements
		has  bool
		name string
	}{
		{needsInspector, s.admin != nil, "journal.Inspector"},
		{needsEditor, s.editor != nil, "journal.Editor"},
		{needsRenamer, s.renamer != nil, "Move method"},
		{needsSchedule, s.named != nil, "named messages"},
		{needsErasure, s.builtin != nil, "Erasure method"},
	} {
		if c.needs&part.need != 0 && !part.has {
			tb.Skip("the store has no", part.name)
		}
	}
	if c.needs&needsWaits != 0 && !s.groupsByAwaits() {
		tb.Skip("the store does not group entries by Awaits")
	}
	c.body(s)
}
