// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host"
)

// HookLog records the calls of hooks.
type HookLog struct {
	mu    sync.Mutex
	Lines []string
}

func (t *HookLog) Add(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Lines = append(t.Lines, fmt.Sprintf(format, args...))
}

// All returns the lines sorted, because settlements finish in any order.
func (t *HookLog) All() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := slices.Clone(t.Lines)
	slices.Sort(out)
	return out
}

func (t *HookLog) OnSettled(_ context.Context, s host.Settled) {
	t.Add("settled %s %d %v %v %v", s.Message.Payload, s.Attempt, s.Outcome.Kind, s.Result, s.Err)
}

func (t *HookLog) OnFailed(_ context.Context, x host.Failure) {
	t.Add("failed %s %d %v %v %s", x.Message.Payload, x.Attempt, x.Result, x.Err, x.DeadLetter.Name)
}

type Question struct {
	N int `json:"n"`
}

type answer struct {
	Twice int `json:"twice"`
}

type (
	OrderPlaced    struct{ Item string }
	orderCancelled struct{ Reason string }
)

// Twice is a reply handler that doubles a number. It drops requests with a negative number.
func Twice(_ context.Context, m *host.Message[Question]) (answer, error) {
	if m.Value.N < 0 {
		return answer{}, host.Drop(errors.New("negative"))
	}
	return answer{2 * m.Value.N}, nil
}

// Summary returns one line of state each for the host, its endpoints and their subscriptions.
// Times are relative to began.
func Summary(h host.Health, began time.Time) []string {
	describe := func(what string, state any, since time.Time, reason string) string {
		out := fmt.Sprintf("%s %v since %v", what, state, since.Sub(began))
		if reason != "" {
			out += ": " + reason
		}
		return out
	}
	ready := "host"
	if h.Ready {
		ready = "ready host"
	}
	out := []string{describe(ready, h.State, h.Since, h.Reason)}
	for _, e := range h.Endpoints {
		out = append(out, describe(fmt.Sprintf("%s(%d,%d)", e.Name, e.Generation, e.Restarts), e.State, e.Since, e.Reason))
		for _, s := range e.Subscriptions {
			out = append(out, describe(e.Name+"/"+s.Name, s.State, s.Since, s.Reason))
		}
	}
	return out
}

// Recorded returns a handler that records each message's type and value.
func Recorded[T any](r *Local) host.Handler[T] {
	return func(_ context.Context, m *host.Message[T]) error {
		r.Mu.Lock()
		defer r.Mu.Unlock()
		run := fmt.Sprintf("%s%+v", m.Type(), m.Value)
		if m.IsNull() {
			run += "(null)"
		}
		r.Runs = append(r.Runs, run)
		return nil
	}
}
