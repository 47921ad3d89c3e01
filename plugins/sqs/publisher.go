// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

var errAborted = &core.Fault{Code: core.FaultTimeout, Transient: true, Message: "the publish was aborted, and may have been stored"}

// publisher queues the messages of each destination.
type publisher struct {
	client *client
	open   context.Context //nolint:containedctx // ends when the session closes
	queue  *driver.SendQueue[lane, outgoing]

	mu    sync.Mutex
	epoch *epoch
}

// An epoch groups the publishes between two calls of AbortPublishes, so that they can be canceled together.
type epoch struct {
	ctx     context.Context //nolint:containedctx // ends at the abort
	abort   context.CancelFunc
	sending sync.RWMutex // held for reading during requests
}

type lane struct {
	to    address
	epoch *epoch
}

type outgoing struct {
	message
	done func(pluginapi.Receipt)
}

func newPublisher(open context.Context, c *client) *publisher {
	p := &publisher{client: c, open: open}
	p.queue = driver.NewSendQueue(p.send)
	p.startEpoch()
	return p
}

func (p *publisher) startEpoch() (previous *epoch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous = p.epoch
	p.epoch = new(epoch)
	p.epoch.ctx, p.epoch.abort = context.WithCancel(p.open)
	return previous
}

func (p *publisher) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	p.mu.Lock()
	current := p.epoch
	p.mu.Unlock()
	byAddress := make(map[address][]outgoing)
	for i := range msgs {
		to, _ := parseAddress(msgs[i].Message.Name) // checkDestination has already validated the name
		m, err := encode(&msgs[i], to)
		if err != nil {
			done(i, driver.Receipt(err))
			continue
		}
		if msgs[i].Purpose == pluginapi.PurposeDeadLetter {
			m.deadLetter = new(msgs[i])
		}
		byAddress[to] = append(byAddress[to], outgoing{m, func(r pluginapi.Receipt) { done(i, r) }})
	}
	for to, queued := range byAddress {
		p.queue.Add(lane{to, current}, queued...)
	}
}

// AbortPublishes cancels the running requests, and waits until their connections are reset; see newTransport.
func (p *publisher) AbortPublishes(context.Context) error {
	aborted := p.startEpoch()
	aborted.abort()
	aborted.sending.Lock()
	defer aborted.sending.Unlock()
	return nil
}

func (p *publisher) send(l lane, queued []outgoing, _ <-chan struct{}) {
	l.epoch.sending.RLock()
	defer l.epoch.sending.RUnlock()
	messages := make([]*message, len(queued))
	for i := range queued {
		messages[i] = &queued[i].message
	}
	p.client.sendAll(l.epoch.ctx, l.to, messages, func(i int, err error) {
		if err != nil && l.epoch.ctx.Err() != nil {
			err = errAborted
		}
		queued[i].done(driver.Receipt(err))
	})
}
