// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
	"github.com/longshore-go/longshore/pluginapi"
)

// heartbeatsPerSession is how many heartbeats a member sends within its session timeout.
const heartbeatsPerSession = 4

var errVoidsWaiting = errors.New("the broker has taken back deliveries")

// member is a subscription in a consumer group.
type member struct {
	*subscription
	sessionTimeout, handoverTimeout time.Duration

	ctx        context.Context //nolint:containedctx // ends the member's goroutines
	cancel     context.CancelFunc
	goroutines sync.WaitGroup

	// Guarded by subscription.mu.
	handOver func(ctx context.Context, scopes []string) error
	expiries int
}

func newMember(s *subscription, src settings.Source) *member {
	m := &member{subscription: s, sessionTimeout: time.Duration(src.SessionTimeout)}
	m.handoverTimeout = max(time.Duration(src.HandoverTimeout), m.sessionTimeout)
	m.ctx, m.cancel = context.WithCancel(s.link.ctx)
	return m
}

// SetHandoverFunc implements pluginapi.HandoverRequester.
func (m *member) SetHandoverFunc(handOver func(ctx context.Context, scopes []string) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.handOver = handOver
}

// ConfirmOwnership implements pluginapi.OwnershipConfirmer.
func (m *member) ConfirmOwnership(ctx context.Context) (time.Duration, error) {
	if err := m.heartbeat(ctx); err != nil {
		return 0, asFault(err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.voids) > 0 {
		return 0, asFault(errVoidsWaiting)
	}
	return m.sessionTimeout, nil
}

// Close leaves the group.
func (m *member) Close(ctx context.Context) error {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	m.goroutines.Wait()
	return m.subscription.Close(ctx)
}

func (m *member) sendHeartbeats() {
	ticker := time.NewTicker(m.sessionTimeout / heartbeatsPerSession)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			_ = m.heartbeat(m.ctx) // ignore the error, because the link reports disconnects itself
		case <-m.ctx.Done():
			return
		}
	}
}

func (m *member) heartbeat(ctx context.Context) error {
	_, err := m.link.call(ctx, &wire.Frame{Kind: wire.Heartbeat, Sub: m.id})
	return err
}

// expire voids all deliveries. The caller holds m.mu.
func (m *member) expire() {
	m.expiries++
	m.dropQueued(func(*delivery) bool { return true })
	clear(m.unsettled)
	m.voids = append(m.voids, voidAll())
}

// epoch counts the times that the member has lost all its partitions. The caller holds m.mu.
func (m *member) epoch() int { return m.expiries + m.disconnects }

// revoke begins to hand over the partitions in a Revoke frame. The caller holds m.mu.
func (m *member) revoke(f *wire.Frame) {
	if m.ctx.Err() != nil {
		return // the member is closing, which gives up all partitions anyway
	}
	var scopes []string
	for i := range f.Items {
		scopes = append(scopes, f.Items[i].Scope)
	}
	m.dropQueued(func(d *delivery) bool { return slices.Contains(scopes, d.hostDelivery.Scope) })
	handOver, epoch := m.handOver, m.epoch()
	m.goroutines.Go(func() {
		if handOver != nil {
			ctx, cancel := context.WithTimeout(m.ctx, m.handoverTimeout)
			defer cancel()
			if err := handOver(ctx, scopes); err != nil && m.ctx.Err() == nil {
				m.link.log.Warn("handover did not finish; expect duplicates", "error", err)
			}
		}
		if m.voidScopes(scopes, epoch) {
			_ = m.link.send(&wire.Frame{Kind: wire.HandOver, Sub: m.id, Num: f.Num, Items: f.Items}) // if this fails, the session expires instead
		}
	})
}

// voidScopes voids the deliveries of the given partitions. If the epoch has changed, it does nothing
// and returns false, because the partitions may have been assigned to the member again.
func (m *member) voidScopes(scopes []string, epoch int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.epoch() != epoch {
		return false
	}
	maps.DeleteFunc(m.unsettled, func(d *delivery, _ struct{}) bool { return slices.Contains(scopes, d.hostDelivery.Scope) })
	for _, scope := range scopes {
		m.voids = append(m.voids, pluginapi.Void{Scope: scope, Returns: true})
	}
	monitor.Signal(m.wake)
	return true
}
