// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"cmp"
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
)

// After a crash, the first maxSuspects deliveries of a subscription are suspects, for at most
// maxPeriod. If the faulty message comes later, it crashes the host again, and the next run has
// fewer messages ahead of it.
const (
	maxSuspects = 1024
	maxPeriod   = 10 * time.Second
)

// Watch finds and isolates the suspects of one subscription.
type Watch struct {
	g      *Guard
	prefix string
	over   atomic.Bool

	mu        sync.Mutex
	suspects  int
	until     time.Time
	recovered time.Time // when Recovered was last called
}

// Watch returns the watch of a subscription, or nil if g is nil.
func (g *Guard) Watch(at core.Destination) *Watch {
	if g == nil {
		return nil
	}
	return &Watch{g: g, prefix: strconv.Quote(at.Endpoint) + " " + strconv.Quote(at.Name) + " "}
}

// Alert reports whether any message can be a suspect. That is so after a crash, and always with a
// shared journal.
func (w *Watch) Alert() bool { return w != nil && (w.g.crashed || w.g.replicas != nil) }

// Recovered records that a suspect was taken over from a dead replica. The first suspect of a
// takeover starts a new period in which suspects wait for their turn.
func (w *Watch) Recovered() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.recovered) > maxPeriod/2 {
		w.until = now.Add(maxPeriod)
	}
	w.recovered = now
}

// Suspect counts a delivery, and reports whether it is one of the first after a crash. Call it
// only for messages that are delivered again after a crash.
func (w *Watch) Suspect() bool {
	if !w.g.crashed || w.over.Load() {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.suspects++
	if w.suspects == 1 {
		w.until = time.Now().Add(maxPeriod)
	}
	w.over.Store(w.suspects > maxSuspects || !time.Now().Before(w.until))
	return !w.over.Load()
}

// Guilty reports whether a message has crashed the host Limit times.
func (w *Watch) Guilty(messageID string) bool { return w.g.count(w.prefix+messageID) >= Limit }

// Pass waits until a message that is not a suspect may run, or until ctx ends.
func (w *Watch) Pass(ctx context.Context) error {
	if w.g.accused.Load() == 0 {
		return nil
	}
	return w.g.mu.Wait(ctx, func() bool { return w.g.accused.Load() == 0 })
}

// Enter waits until a suspect may run, and writes its mark. It returns an error if ctx ends
// first. Call leave when the handler has returned.
func (w *Watch) Enter(ctx context.Context, messageID string) (leave func(), err error) {
	g, key := w.g, w.prefix+messageID
	crashes := g.count(key)
	var release func()
	if crashes > 0 {
		release, err = w.awaitTurn(ctx)
	} else {
		release, err = w.tryTurn(ctx)
	}
	if err != nil {
		return nil, err
	}
	g.mark(context.Background(), key, crashes+1)
	return func() {
		g.mark(context.Background(), key, 0)
		release()
	}, nil
}

// awaitTurn waits until no other suspect has the turn. It keeps all other handlers from starting
// until release is called.
func (w *Watch) awaitTurn(ctx context.Context) (release func(), err error) {
	g := w.g
	g.accuse(1)
	select {
	case g.turn <- struct{}{}:
		return func() { <-g.turn; g.accuse(-1) }, nil
	case <-ctx.Done():
		g.accuse(-1)
		return nil, ctx.Err()
	}
}

// tryTurn waits until no other suspect has the turn. If the period ends first, the message runs
// without the turn.
func (w *Watch) tryTurn(ctx context.Context) (release func(), err error) {
	w.mu.Lock()
	period, cancel := context.WithDeadline(ctx, w.until)
	w.mu.Unlock()
	defer cancel()
	select {
	case w.g.turn <- struct{}{}:
		return func() { <-w.g.turn }, nil
	case <-period.Done():
		return func() {}, cmp.Or(w.Pass(ctx), ctx.Err())
	}
}
