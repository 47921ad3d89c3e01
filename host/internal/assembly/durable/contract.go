// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Builtin is what a host needs of the SQLite, the PostgreSQL and the in-memory journal. Each of them
// is a [Single] or a [Replicated], and so is a user's type that embeds one.
type Builtin interface {
	journaltype.Journal
	dlq.Counter
	Schedule() schedule.Store
}

// Single is a built-in journal that serves one host.
type Single interface {
	Builtin
	// PostProblems stores the host's encoded health problems where the CLI can read them.
	PostProblems(encoded []byte) error
}

// Replicated is a built-in journal that replicas share.
type Replicated interface {
	Builtin
	Shared() shared.Store
}

// Recorder is a built-in journal that records the service's sources for the CLI.
type Recorder interface {
	Sources() sources.Store
}

// Parts are the interfaces of a journal. The optional ones that it does not implement are nil.
type Parts struct {
	Batches copies.Journal
	Letters dlq.Store
	Local   localretry.Store

	Counter dlq.Counter // optional

	// Only built-in journals have the remaining parts.
	Named        schedule.Store
	Shared       shared.Store
	PostProblems func(encoded []byte) error
	Recorder     Recorder
	Mover        shared.Mover
	Delayed      shared.DelayCounter
}

// PartsOf finds out what a built-in or a third party's journal can do.
func PartsOf(j journaltype.Journal) Parts {
	p := Parts{Batches: j, Letters: j, Local: j}
	p.Counter, _ = j.(dlq.Counter)
	p.Recorder, _ = j.(Recorder)
	switch j := j.(type) {
	case Replicated:
		p.Named, p.Shared = j.Schedule(), j.Shared()
		p.Mover, _ = p.Shared.(shared.Mover)
		p.Delayed, _ = p.Shared.(shared.DelayCounter)
	case Single:
		p.Named, p.PostProblems = j.Schedule(), j.PostProblems
	}
	return p
}

// Tx is the host.Tx of a built-in journal. Each change of a named message locks its name until the
// transaction ends.
type Tx interface {
	journaltype.Tx
	shared.Clock
	// Schedule stores a message under its name, replacing any other with that name.
	Schedule(ctx context.Context, m *stored.Outgoing) error
	// CancelScheduled deletes a message, and reports whether there was one.
	CancelScheduled(ctx context.Context, name string) (bool, error)
}

// TxOf adapts a built-in or a third party's transaction.
func TxOf(tx journaltype.Tx) Tx {
	if builtin, ok := tx.(Tx); ok {
		return builtin
	}
	return namelessTx{tx}
}

var errNamelessTx = errors.New("the transaction cannot schedule or cancel by name; pass one from the journal's Tx or SQLTx")

// namelessTx is a third party's transaction, which cannot schedule or cancel by name.
type namelessTx struct{ journaltype.Tx }

func (namelessTx) ClockLag() time.Duration { return 0 }

func (namelessTx) Schedule(context.Context, *stored.Outgoing) error { return errNamelessTx }

func (namelessTx) CancelScheduled(context.Context, string) (bool, error) { return false, errNamelessTx }
