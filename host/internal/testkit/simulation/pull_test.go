// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

const (
	// pulledShare is the share of seeds whose source is read through package driver.
	pulledShare = 0.1
	// answerTimeout is how long a pullSession takes to notice that its packets are lost.
	answerTimeout = 3 * time.Second
)

var errNoAnswer = errors.New("the broker does not answer")

// pullSession reads the input queue through package driver, as the NATS plugin reads a stream.
type pullSession struct {
	p     *process
	cable net.Conn        // carries nothing, but breaks with the process's other connections
	open  context.Context // done once the connection is broken
	fail  context.CancelFunc
}

// subscribeThroughDriver opens a subscription on a connection that lasts as long as ctx.
func (p *process) subscribeThroughDriver(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	d := driver.Driver[struct{}]{Capabilities: p.w.source().Capabilities, Dial: p.dialPull}
	endpoint, err := d.Transport().Configure(pluginapi.Settings{})
	if err != nil {
		return nil, err
	}
	conn, err := endpoint.Connect(ctx, nil)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close(context.Background()) })
	return conn.Subscribe(ctx, r)
}

func (p *process) dialPull(ctx context.Context, _ driver.Endpoint[struct{}]) (driver.Session, error) {
	if p.loses(lostRequests) || p.loses(lostAnswers) {
		return nil, errNoAnswer
	}
	cable, err := p.dial(ctx, "")
	if err != nil {
		return nil, err
	}
	s := &pullSession{p: p, cable: cable}
	s.open, s.fail = context.WithCancel(p.life)
	go func() {
		io.Copy(io.Discard, cable)
		s.fail()
	}()
	return s, nil
}

// loses reports whether a fault of this kind is dropping the process's packets.
func (p *process) loses(kind faultKind) bool {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	for _, s := range p.w.strikes {
		if s.kind == kind && s.replica == p.replica && s.to == forever {
			return true
		}
	}
	return false
}

// travel carries a packet one way, and reports whether it arrives.
func (s *pullSession) travel(loss faultKind) bool {
	p := s.p
	arrival := p.w.now() + time.Millisecond
	p.awaitTime(p.life, func() time.Duration { return max(arrival, p.frozenUntil, p.cutUntil) })
	if p.loses(loss) {
		sleep(s.open, answerTimeout)
		s.fail()
	}
	return s.open.Err() == nil
}

// call makes a round trip to the broker.
func (s *pullSession) call(atBroker func()) error {
	if !s.travel(lostRequests) {
		return errNoAnswer
	}
	atBroker()
	if !s.travel(lostAnswers) {
		return errNoAnswer
	}
	return nil
}

func (s *pullSession) Read(_ context.Context, sub *driver.Subscription) error {
	w := s.p.w
	defer context.AfterFunc(s.open, func() { sub.Fail(errNoAnswer) })()
	sub.OnHandBack(s.handBack)
	sub.OnUnacked(s.unacked)
	return sub.Poll(func(ctx context.Context, room pluginapi.Room) error {
		if err := w.broker.Wait(ctx, "a message", func(v memory.View) bool { return v.CanPull(inputQueue) }); err != nil {
			return err
		}
		var items []wire.Item
		if err := s.call(func() { items = w.broker.Pull(inputQueue, sub.Capabilities, room.Messages) }); err != nil {
			sub.Fail(err)
			return err
		}
		for _, it := range items {
			sub.Put(pluginapi.Delivery{
				Handle: it.Identity, Identity: it.Identity, Attempt: it.Attempt, Undecodable: it.Fault,
				Message: core.Message{Name: it.Name, Headers: it.Headers, Payload: it.Payload},
			})
		}
		return nil
	})
}

func (s *pullSession) unacked(context.Context) (n int, err error) {
	err = s.call(func() { n = s.p.w.broker.Unacked(inputQueue) })
	return n, err
}

func (s *pullSession) handBack(_ context.Context, handles []any) error {
	return s.call(func() {
		for _, h := range handles {
			s.apply(pluginapi.Verdict{Handle: h, Kind: core.VerdictRequeue})
		}
	})
}

func (s *pullSession) Settle(_ context.Context, verdicts []pluginapi.Verdict, fail func(int, error)) {
	err := s.call(func() {
		for _, v := range verdicts {
			s.apply(v)
		}
	})
	for i := range verdicts {
		fail(i, err)
	}
}

func (s *pullSession) apply(v pluginapi.Verdict) {
	w := s.p.w
	w.broker.SettlePulled(inputQueue, w.source().Capabilities, wire.Item{Identity: v.Handle.([]byte), Kind: uint8(v.Kind), Dur: cmp.Or(v.Delay, v.Hold)})
}

func (s *pullSession) Send(context.Context, []pluginapi.Outgoing, func(int, pluginapi.Receipt)) {
	panic("publishes go through the memory transport")
}

func (s *pullSession) Close(context.Context) error {
	s.fail()
	return s.cable.Close()
}
