// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

type (
	orderPlaced    struct{ Item string }
	orderCancelled struct{ Reason string }
)

// withJournal runs a test in a bubble, on a rig that can store dead letters.
func withJournal(t *testing.T, test func(r *localRig)) {
	synctest.Test(t, func(t *testing.T) { test(newLocalRig(t, acksOnly(), true)) })
}

// recorded returns a handler that records each message's type and value.
func recorded[T any](r *localRig) host.Handler[T] {
	return func(_ context.Context, m *host.Message[T]) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		run := fmt.Sprintf("%s%+v", m.Type(), m.Value)
		if m.IsNull() {
			run += "(null)"
		}
		r.runs = append(r.runs, run)
		return nil
	}
}

// routeOrders declares a subscription with the types placed and cancelled.
func (r *localRig) routeOrders(rules ...host.Rule) *host.Router {
	orders := host.HandleTypes(r.declare(), append(rules, host.MaxAttempts(3), host.StoreDeadLetters())...)
	host.On(orders, "placed", recorded[orderPlaced](r))
	host.On(orders, "cancelled", recorded[orderCancelled](r))
	return orders
}

// handleAll runs the host on ms for a few seconds, and returns the recorded calls.
func (r *localRig) handleAll(ms ...hosttest.Message) []string {
	r.serve(r.t)
	r.broker.Deliver("orders", ms...)
	return r.after(3 * time.Second)
}

// expectLetter checks that there is one dead letter, whose error contains cause.
func (r *localRig) expectLetter(cause string) {
	r.t.Helper()
	if letters := r.store.letters(); len(letters) != 1 || !strings.Contains(letters[0].Error, cause) {
		r.t.Errorf("got dead letters %+v, want one with %q", letters, cause)
	}
}

func ofType(name, payload string) hosttest.Message { return hosttest.Text(payload).With("type", name) }

func binaryEvent(id, name, data string) hosttest.Message {
	return hosttest.Text(data).With("ce_specversion", "1.0").With("ce_id", id).With("ce_source", "/shop").With("ce_type", name)
}

func structuredEvent(id, name, data string) hosttest.Message {
	return hosttest.Text(fmt.Sprintf(`{"specversion":"1.0", "id":%q, "source":"/shop", "type":%q, "data":%s}`, id, name, data))
}
