// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// answerTimeout is how long a connection takes to notice that its packets are lost.
const answerTimeout = 3 * time.Second

var errNoAnswer = errors.New("the broker does not answer")

// connection carries the calls of a source that is read through package driver.
type connection struct {
	p     *process
	cable net.Conn        // carries no data; it is cut together with the process's other connections
	open  context.Context // done once the connection is broken
	fail  context.CancelFunc
}

// subscribeThroughDriver opens a subscription on a connection of its own.
func (p *process) subscribeThroughDriver(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	d := driver.Driver[struct{}]{Capabilities: p.w.source().Capabilities, Dial: p.dialDriver}
	endpoint, err := d.Transport().Configure(pluginapi.Settings{Logger: slog.New(&historyLog{p: p})})
	if err != nil {
		return nil, err
	}
	conn, err := endpoint.Connect(ctx, nil)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() {
		sleep(p.life, drainLimit) // the subscription hands its messages back after ctx has ended
		conn.Close(context.Background())
	})
	return conn.Subscribe(ctx, r)
}

func (p *process) dialDriver(ctx context.Context, _ driver.Endpoint[struct{}]) (driver.Session, error) {
	c, err := p.connect(ctx)
	switch {
	case err != nil:
		return nil, err
	case p.w.source().leased:
		return newLeaseSession(c), nil
	}
	return &pullSession{c}, nil
}

func (p *process) connect(ctx context.Context) (*connection, error) {
	if p.suffers(lostRequests) || p.suffers(lostAnswers) {
		return nil, errNoAnswer
	}
	cable, err := p.dial(ctx, "")
	if err != nil {
		return nil, err
	}
	c := &connection{p: p, cable: cable}
	c.open, c.fail = context.WithCancel(p.life)
	go func() {
		io.Copy(io.Discard, cable)
		c.fail()
	}()
	return c, nil
}

// suffers reports whether a fault of this kind affects the process now.
func (p *process) suffers(kind faultKind) bool {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	for _, s := range p.w.injected {
		if s.kind == kind && (s.replica == p.replica || s.replica == everyReplica) && s.to == forever {
			return true
		}
	}
	return false
}

// travel simulates a packet going one way, and reports whether it arrives.
func (c *connection) travel(loss faultKind) bool {
	p := c.p
	arrival := p.w.now() + time.Millisecond
	p.awaitTime(p.life, func() time.Duration { return max(arrival, p.frozenUntil, p.cutUntil) })
	if p.suffers(loss) {
		sleep(c.open, answerTimeout)
		c.fail()
	}
	return c.open.Err() == nil
}

// call makes a round trip to the broker.
func (c *connection) call(atBroker func()) error {
	if !c.travel(lostRequests) {
		return errNoAnswer
	}
	atBroker()
	if !c.travel(lostAnswers) {
		return errNoAnswer
	}
	return nil
}

func (c *connection) Close(context.Context) error {
	c.fail()
	return c.cable.Close()
}
