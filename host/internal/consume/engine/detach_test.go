// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// slowCancel wraps cancel to sleep afterwards, so that other goroutines see the cancellation first.
func slowCancel(cancel context.CancelFunc) context.CancelFunc {
	return func() {
		cancel()
		time.Sleep(time.Second)
	}
}

// Detach cancels the publish stream. The stream's reader must not report that as a plugin failure.
func TestDetachingAPublishWindowReportsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPublishFixture(t, publish.Options{}, nil)
		ctx, cancel := context.WithCancel(t.Context())
		s, err := b.now.link.Publish(ctx)
		if err != nil {
			t.Fatal(err)
		}
		b.gen++
		b.box.Attach(s, b.gen, slowCancel(cancel))
		b.box.Detach(context.Canceled)
		synctest.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.broken) > 0 {
			t.Errorf("got the failures %v, want none", b.broken)
		}
	})
}

func TestDetachingASubscriptionReportsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, func(*settlement.Delivery) settlement.HandlerResult {
			return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
		})
		b.now.cancel = slowCancel(b.now.cancel)
		b.consumer.Detach(&link.LostError{})
		synctest.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.broken) > 0 {
			t.Errorf("got the failures %v, want none", b.broken)
		}
	})
}
