// SPDX-License-Identifier: Apache-2.0

// Package dlq defines the contents of the dead-letter store, and what a journal must
// implement to be one. Package journal implements it on SQLite, and its Admin type lists,
// edits, replays and deletes dead letters.
//
// The host records the results of a replay in batches. After a crash, the messages that succeeded in
// about the last 100 ms therefore run again.
package dlq

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
)

// Letter is a message that failed permanently.
type Letter struct {
	ID        string // assigned by the store
	MessageID string // the ID of the message in logs and spans
	// Endpoint and Subscription identify where the message failed. Replays go there by default.
	Endpoint     string
	Subscription string
	Message      core.Message // the message, without its retry count headers
	Time         time.Time    // when it was stored
	Error        string       // the latest failure's error message
	// Key is the letter's deduplication key. If not empty, it is the same for all redeliveries of the message.
	Key   string
	Carry []byte // opaque transport data, to be returned unchanged
	Details
}

// Details holds the fields of a [Letter] that a store never has to search or filter by.
type Details struct {
	ErrorType string    `json:"error_type,omitempty"` // the Go type of the error
	Stack     string    `json:"stack,omitempty"`      // the stack trace of a panic, or the end of a failed command's output
	Attempts  uint64    `json:"attempts"`             // the number of attempts before the letter was stored; 0 if unknown
	Replays   int       `json:"replays"`              // the number of failed replays
	History   []Attempt `json:"history,omitempty"`    // the known attempts, oldest first
	// Identity is the transport's ID of the message. It is kept only for host.Inbox.
	Identity []byte `json:"identity,omitempty"`
	// Unreadable means that the transport could not decode the message. It is never
	// passed to a handler.
	Unreadable bool `json:"unreadable,omitempty"`
	// Original is the message as it first failed, if the letter has been edited. It is left
	// out of the JSON, because its headers may hold credentials.
	Original *core.Message `json:"-"`
	Edited   time.Time     `json:"edited,omitzero"` // the time of the latest edit
	// Type is the message's type, if the subscription routes by type or reads CloudEvents. It is
	// text from the message, which the host shortens to [core.MaxNameBytes].
	Type string `json:"type,omitempty"`
	// Origin is the message's position in the broker, for display, such as "partition 3, offset 42".
	// It is empty if the position is unknown.
	Origin string `json:"origin,omitempty"`
	// OrderKey is the message's key from host.ByKeyFunc, which the tools can search for. The host shortens a
	// long key.
	OrderKey []byte `json:"order_key,omitempty"`
}

// Attempt is one failed handler call.
type Attempt struct {
	Number uint64    `json:"number"` // starts at 1, and restarts in each replay; 0 if unknown
	Time   time.Time `json:"time"`
	Error  string    `json:"error"`
	Replay string    `json:"replay,omitempty"` // the ID of the replay that made this attempt, if any
}

// DefaultTrial is the default of [ReplayOptions].Trial.
const DefaultTrial = 5

// ReplayOptions control a replay.
type ReplayOptions struct {
	// Rate limits the messages started per second. Zero means no limit.
	Rate float64 `json:"rate"`
	// Trial is the number of messages to replay first, as a test. The rest start once
	// these have finished. The replay stops whenever Trial messages fail in a row. Zero
	// means [DefaultTrial].
	Trial int `json:"trial"`
	// KeepGoing tries every message, however many fail.
	KeepGoing bool `json:"keep_going"`
	// ToSubscription, if not empty, receives the letters in place of the subscription
	// where they failed. A letter that fails again stays stored under its own subscription.
	ToSubscription string `json:"to_subscription,omitempty"`
	// ToEndpoint is the endpoint of that subscription. Empty means each letter's own.
	ToEndpoint string `json:"to_endpoint,omitempty"`
}

// ReplayState says whether a replay is over, and why.
type ReplayState string

// The states of a replay.
const (
	ReplayRunning   ReplayState = "running"   // in progress, or waiting for a host to run it
	ReplayDone      ReplayState = "done"      // every message was tried
	ReplayStopped   ReplayState = "stopped"   // the host stopped it; see Replay.Reason
	ReplayCancelled ReplayState = "cancelled" // an operator cancelled it
)

// Replay is a request to hand dead letters to their subscription again, with its progress.
type Replay struct {
	ID           string      `json:"id"`
	Endpoint     string      `json:"endpoint"`
	Subscription string      `json:"subscription"`
	Requested    time.Time   `json:"requested"`
	State        ReplayState `json:"state"`
	Reason       string      `json:"reason,omitempty"` // why the host stopped the replay, or a note that its trial is blocking the other letters
	// Total is Succeeded + Failed + Pending, plus any letters that were deleted during
	// the replay.
	Total     int `json:"total"`
	Succeeded int `json:"succeeded"`
	Failed    int `json:"failed"`
	Pending   int `json:"pending"`
	// Waiting counts the pending letters that have failed in this replay and wait for a retry. Due is the time
	// of the earliest such retry, and Error is that letter's latest error.
	Waiting int       `json:"waiting,omitempty"`
	Due     time.Time `json:"due,omitzero"`
	Error   string    `json:"error,omitempty"`
	ReplayOptions
	Checkpoint `json:"-"`
}

// Checkpoint is what a host must remember across restarts to stop a failing replay.
type Checkpoint struct {
	// Starts counts how often a host has started the replay since a letter last
	// finished or the host shut down cleanly.
	Starts       int
	FailedInARow int
}

// Progress is what has happened in a replay since the last [Store.RecordReplay].
type Progress struct {
	Succeeded  []string    // IDs of the letters to delete
	Failed     []Letter    // letters that failed again, with their new Error and Details but no Message; they leave the replay
	Stop       string      // if not empty, the reason to stop the replay
	Checkpoint *Checkpoint // if not nil, replaces the stored one
	// If Checkpoint is not nil, these three fields replace the fields of the same names in the [Replay].
	Waiting int
	Due     time.Time
	Error   string
}

// Store is the part of a host.Journal that keeps dead letters. New letters arrive in the journal's
// Write. A store must be safe for concurrent use, and must offer each replay to only one host.
type Store interface {
	// RunningReplays returns the running replays, oldest first. The host polls it.
	RunningReplays(ctx context.Context) ([]Replay, error)
	// ReadReplay returns a running replay's pending letters in the order they were
	// stored. It starts after the letter with the ID after, or at the first letter if
	// that is empty. It stops after n letters, or once their messages total at least
	// size bytes. The host retains the letters, so the store must not reuse their
	// memory.
	ReadReplay(ctx context.Context, id, after string, n, size int) ([]Letter, error)
	// RecordReplay applies p atomically and durably. It ignores letters that no longer exist.
	RecordReplay(ctx context.Context, id string, p Progress) error
	// ExpireDeadLetters deletes some of the letters that were stored or imported before t and
	// are in no running replay, and returns how many. The host calls it until that is zero.
	ExpireDeadLetters(ctx context.Context, t time.Time) (int, error)
}
