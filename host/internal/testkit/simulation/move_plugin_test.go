// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// This file adds support for moves between brokers to the plugin and the journal. Other runs do not use it.

// sourcesCall is the journal call that reads or writes which brokers the service uses.
const sourcesCall memjournal.Call = "sources"

// movableEndpoint is an endpoint that reports its consumer group.
type movableEndpoint struct {
	pluginapi.Endpoint
	p *process
}

func (e movableEndpoint) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	in := e.Endpoint.Inspect(u)
	for i := range in.Registrations {
		in.Registrations[i].Group = e.p.site.group
	}
	return in
}

func (e movableEndpoint) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	conn, err := e.Endpoint.Connect(ctx, resume)
	if err != nil {
		return nil, err
	}
	return movableConn{conn.(memoryConn), e.p}, nil
}

type memoryConn interface {
	pluginapi.Conn
	pluginapi.Requester
	pluginapi.LinkReporter
	pluginapi.Resumer
	pluginapi.PublishAborter
}

// movableConn checks that no publish happens while a move forbids it. It also lists and deletes waiting
// messages, as the PostgreSQL queue does.
type movableConn struct {
	memoryConn
	p *process
}

func (c movableConn) Publish(ctx context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	for i := range msgs {
		name := nameIn(msgs[i].Message.Payload)
		c.p.w.locked(func() {
			if !c.p.uncounted || isOutput(name) { // a replica that a move counted as dead may still publish for a handler in flight
				c.p.checkNotHalted("publishes", name)
			}
		})
	}
	c.memoryConn.Publish(ctx, msgs, done)
}

func (c movableConn) QueueStore() string { return c.p.site.transport }

func (c movableConn) Queues(context.Context) ([]pluginapi.Queue, error) {
	return []pluginapi.Queue{{Name: inputQueue, Group: c.p.site.group}}, nil
}

func (c movableConn) ListQueued(ctx context.Context, _ pluginapi.QueueQuery) (page pluginapi.QueuePage, err error) {
	err = c.call(ctx, func() { page.Messages = c.p.site.leases.Waiting() })
	return page, err
}

func (c movableConn) DeleteQueued(ctx context.Context, _ pluginapi.Queue, ids []string) (deleted []string, err error) {
	err = c.call(ctx, func() { deleted = c.p.site.leases.Delete(ids) })
	return deleted, err
}

func (movableConn) RunQueued(context.Context, pluginapi.Queue, []string) ([]string, error) {
	panic("a move makes no message due")
}

// call makes a round trip on a connection of its own.
func (c movableConn) call(ctx context.Context, atBroker func()) error {
	conn, err := c.p.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return conn.call(atBroker)
}

// countBacklog returns the broker's backlog, if the process can reach the broker.
func (p *process) countBacklog() pluginapi.Stats {
	if slices.ContainsFunc([]faultKind{freeze, cutOff, outage, lostRequests, lostAnswers}, p.suffers) {
		return pluginapi.Stats{}
	}
	stats := pluginapi.Stats{HasBacklog: true, CountedAt: time.Now()}
	for _, m := range p.site.unfinished() {
		switch {
		case m.Deliveries > 0:
			stats.Backlog++
			stats.BacklogUnacked++
		case m.Delayed:
			stats.Delayed++
		default:
			stats.Backlog++
		}
	}
	return stats
}

// reportBacklog makes a driver's subscription report the broker's backlog.
func (p *process) reportBacklog(sub *driver.Subscription) {
	if p.w.Moves == 0 {
		return
	}
	sub.OnBacklogStats(func(context.Context) (pluginapi.Stats, error) {
		if stats := p.countBacklog(); stats.HasBacklog {
			return stats, nil
		}
		return pluginapi.Stats{}, errNoAnswer
	})
}

// movableJournal injects the journal faults into sourcesCall too.
type movableJournal struct {
	*memjournal.Journal
	p *process
}

func (j movableJournal) Sources() sources.Store { return j }

func (j movableJournal) Read(ctx context.Context) (record []byte, facts sources.Facts, err error) {
	lost := j.p.callJournal(ctx, sourcesCall, func() { record, facts, err = j.p.w.db.Read(ctx) })
	return record, facts, cmp.Or(lost, err)
}

func (j movableJournal) Swap(ctx context.Context, old, record []byte) (swapped bool, err error) {
	lost := j.p.callJournal(ctx, sourcesCall, func() { swapped, err = j.p.w.db.Swap(ctx, old, record) })
	return swapped, cmp.Or(lost, err)
}
