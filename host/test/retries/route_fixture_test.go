// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

var (
	// viaCopies selects the copy route. With a journal, retries are otherwise local or native.
	viaCopies = host.RetryTo(rig.Dest("in", "orders"))
	// atOnce replaces the default backoff with a delay that is too short to show in a recorded run.
	atOnce = rig.Every(time.Millisecond)
)

// serveWithCopies is like rig.ServeOrders, but retries by publishing copies.
func serveWithCopies(t *testing.T, q *rig.Queues, h host.Handler[[]byte], opts ...host.Option) *rig.Service {
	t.Helper()
	return rig.ServeOrders(t, q, h, append(opts, host.WithDefaults(viaCopies))...)
}

func newLocal(t *testing.T, source core.Capabilities, journaled bool) *rig.Local {
	if journaled {
		return rig.NewLocal(t, source, true)
	}
	return rig.NewLocalWithoutJournal(t, source)
}

// routeTaken returns the route of the retries so far, as the broker saw it.
func routeTaken(r *rig.Local) core.RetryKind {
	isNack := func(v hosttest.Verdict) bool { return v.Kind == core.VerdictRequeue }
	switch {
	case len(r.Broker.Published("orders")) > 0:
		return core.RetryCopy
	case slices.ContainsFunc(r.Broker.Verdicts("orders"), isNack):
		return core.RetryNack
	default:
		return core.RetryLocal
	}
}
