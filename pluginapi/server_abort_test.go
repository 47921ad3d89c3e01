// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

type abortingConn struct {
	Conn
	abort func()
}

func (c abortingConn) AbortPublishes(context.Context) error {
	c.abort()
	return nil
}

func TestAbortWaitsForAnEarlierPublishThatArrivesAfterIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var published, aborted atomic.Bool
		tr := newQueueTransport(fullCapabilities())
		tr.publish = func(_ context.Context, _ []Outgoing, done func(int, Receipt)) {
			time.Sleep(time.Second)
			published.Store(true)
			done(0, Receipt{Status: ReceiptUnknown})
		}
		b := serve(t, tr).connect()
		b.server.conn = abortingConn{b.server.conn, func() { aborted.Store(published.Load()) }}
		p := b.publish()
		time.AfterFunc(time.Second, func() { p.send(to("n", "late")) })
		if _, err := b.link.AbortPublishes(t.Context(), &transportpb.AbortPublishesRequest{LastId: 1}); err != nil || !aborted.Load() {
			t.Errorf("got %v with the publish aborted: %t, want it aborted", err, aborted.Load())
		}
	})
}
