// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/base/guard"
)

// isolate calls a method of a user's journal. A panic or runtime.Goexit becomes an error.
func isolate(method func() error) (err error) {
	panicked, exited := guard.Isolate(func() { err = guard.Printable(method()) })
	switch {
	case panicked != nil:
		return fmt.Errorf("journal panicked: %v", panicked.Value)
	case exited:
		return errors.New("journal ended its goroutine with runtime.Goexit")
	}
	return err
}

// isolateQuery is like isolate, for a method that has a result.
func isolateQuery[T any](method func() (T, error)) (T, error) {
	var result T
	err := isolate(func() (err error) {
		result, err = method()
		return err
	})
	return result, err
}

// guardedCall is like isolate, and records the result in c.
func guardedCall(c *call, method func() error) error {
	return c.do(func() error { return isolate(method) })
}

// guardedQuery is like isolateQuery, and records the result in c.
func guardedQuery[T any](c *call, method func() (T, error)) (T, error) {
	return query(c, func() (T, error) { return isolateQuery(method) })
}

// guardedLetters turns the panics of a dead-letter store into errors, and records the calls.
type guardedLetters struct {
	store dlq.Store
	calls *calls
}

func (g guardedLetters) RunningReplays(ctx context.Context) ([]dlq.Replay, error) {
	return guardedQuery(g.calls.findReplays, func() ([]dlq.Replay, error) { return g.store.RunningReplays(ctx) })
}

func (g guardedLetters) ReadReplay(ctx context.Context, id, after string, n, size int) ([]dlq.Letter, error) {
	return guardedQuery(g.calls.readReplay, func() ([]dlq.Letter, error) { return g.store.ReadReplay(ctx, id, after, n, size) })
}

func (g guardedLetters) RecordReplay(ctx context.Context, id string, p dlq.Progress) error {
	return guardedCall(g.calls.recordReplay, func() error { return g.store.RecordReplay(ctx, id, p) })
}

func (g guardedLetters) ExpireDeadLetters(ctx context.Context, t time.Time) (int, error) {
	return guardedQuery(g.calls.expire, func() (int, error) { return g.store.ExpireDeadLetters(ctx, t) })
}

// guardedLocal turns the panics of a store of local retries into errors, and records the calls.
type guardedLocal struct {
	store localretry.Store
	calls *calls
}

func (g guardedLocal) WriteLocal(ctx context.Context, b localretry.Batch) error {
	return guardedCall(g.calls.writeLocal, func() error { return g.store.WriteLocal(ctx, b) })
}

func (g guardedLocal) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	return guardedQuery(g.calls.claimLocal, func() ([]localretry.Entry, error) { return g.store.ClaimLocal(ctx, c) })
}

func (g guardedLocal) LocalStats(ctx context.Context) ([]localretry.Stats, error) {
	return guardedQuery(g.calls.readLocal, func() ([]localretry.Stats, error) { return g.store.LocalStats(ctx) })
}

func (g guardedLocal) HeldKeys(ctx context.Context, endpoint, subscription string, each func(string, int)) error {
	return guardedCall(g.calls.lookUpKeys, func() error { return g.store.HeldKeys(ctx, endpoint, subscription, each) })
}

func (g guardedLocal) CrashMarks(ctx context.Context) (map[string]int, error) {
	return guardedQuery(g.calls.readMarks, func() (map[string]int, error) { return g.store.CrashMarks(ctx) })
}

func (g guardedLocal) SetCrashMark(ctx context.Context, key string, count int) error {
	return guardedCall(g.calls.writeMark, func() error { return g.store.SetCrashMark(ctx, key, count) })
}
