// SPDX-License-Identifier: Apache-2.0

package journaltype

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
)

// Inspector lists and changes the contents of any journal, for the admin API and the CLI. journal.Admin
// implements it for SQLite and documents the methods.
type Inspector interface {
	HostRunning() (bool, error)

	Stats(ctx context.Context) ([]JournalStats, error)
	LocalStats(ctx context.Context) ([]localretry.Stats, error)
	List(ctx context.Context, f Filter, after string, limit int) ([]Entry, error)
	Get(ctx context.Context, id string) (Entry, error)
	HeldKeys(ctx context.Context, f Filter, limit int) ([]HeldKey, error)
	RunNow(ctx context.Context, f Filter) (Result, error)
	Cancel(ctx context.Context, f Filter) (Result, error)

	DeadLetters(ctx context.Context, f DeadLetterFilter, p Page) ([]DeadLetter, error)
	DeadLetter(ctx context.Context, id string) (DeadLetter, error)
	DeadLetterGroups(ctx context.Context, f DeadLetterFilter) ([]DeadLetterGroup, error)
	DeleteDeadLetters(ctx context.Context, f DeadLetterFilter) (int, error)

	RequestReplay(ctx context.Context, f DeadLetterFilter, o dlq.ReplayOptions) ([]dlq.Replay, error)
	Replays(ctx context.Context, limit int) ([]dlq.Replay, error)
	Replay(ctx context.Context, id string) (dlq.Replay, error)
	CancelReplay(ctx context.Context, id string) error
}

// Editor is the optional interface of an [Inspector] that can change and add dead letters. journal.Admin
// implements it for SQLite and documents the methods.
type Editor interface {
	EditDeadLetter(ctx context.Context, id string, headers core.Headers, payload []byte) error
	AddDeadLetters(ctx context.Context, letters []dlq.Letter) (added int, err error)
}
