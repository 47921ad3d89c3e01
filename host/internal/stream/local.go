// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Local is a delivery that comes from the dead-letter store instead of a plugin. Plugin
// crashes and seeks do not affect it.
type Local struct {
	Delivery frame.Delivery
	// Done is called with the lock held when the delivery has ended. It must not block.
	Done func()

	Verdict frame.VerdictRun // zero if it got none
	Failure *dlq.Letter      // the Error and Details of this attempt, if it failed
}

// Injector adds local deliveries to a subscription. One goroutine uses it, without the lock.
type Injector struct{ conn *conn }

// NewInjector returns an injector. Its deliveries are settled like those of a broker that
// counts and delays retries itself, so no copy of them is ever published.
func (s *Source) NewInjector(sink Sink) *Injector {
	caps := core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops,
		Counts: core.CountNative, Unsettled: core.UnsettledOnDisconnect, Durable: true,
	}
	return &Injector{&conn{Attachment: Attachment{Profiles: []core.Capabilities{caps}}, source: s, mu: s.o.Lock, sink: sink}}
}

// Inject queues a delivery behind those that have already arrived.
func (in *Injector) Inject(l *Local) {
	c, f := in.conn, frame.DeliveriesOf(1)
	l.Delivery.ID = c.lastID + 1
	f.Items = append(f.Items, l.Delivery)
	for prepared := false; !prepared; { // user code may end the goroutine
		var call sync.WaitGroup
		call.Go(func() { c.sink.Prepare(f); prepared = true })
		call.Wait()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	item := c.admit(f, 0, time.Now())
	item.Local = l
	c.source.injected++
	c.source.status.Received++
	c.sink.Enqueue([]*Item{item})
}

// Withdraw ends the deliveries that no handler has started.
func (in *Injector) Withdraw() {
	in.conn.mu.Lock()
	defer in.conn.mu.Unlock()
	in.conn.sink.Sweep(func(i *Item) {
		if i.conn == in.conn {
			i.markVoid(true)
		}
	})
}
