// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"cmp"
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// pulledShare is the share of seeds whose source is a pullSession.
const pulledShare = 0.1

// pullSession reads the input queue through package driver, as the NATS plugin reads a stream.
type pullSession struct{ *connection }

func (s *pullSession) Read(_ context.Context, sub *driver.Subscription) error {
	defer context.AfterFunc(s.open, func() { sub.Fail(errNoAnswer) })()
	sub.OnHandBack(s.handBack)
	sub.OnUnacked(s.unacked)
	s.p.reportBacklog(sub)
	return sub.Poll(func(ctx context.Context, room pluginapi.Room) error {
		if err := s.p.site.broker.Wait(ctx, "a message", func(v memory.View) bool { return v.CanPull(inputQueue) }); err != nil {
			return err
		}
		var items []wire.Item
		if err := s.call(func() { items = s.p.site.broker.Pull(inputQueue, sub.Capabilities, room.Messages) }); err != nil {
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
	err = s.call(func() { n = s.p.site.broker.Unacked(inputQueue) })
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
	s.p.site.broker.SettlePulled(inputQueue, w.source().Capabilities, wire.Item{Identity: v.Handle.([]byte), Kind: uint8(v.Kind), Dur: cmp.Or(v.Delay, v.Hold)})
}

func (s *pullSession) Send(context.Context, []pluginapi.Outgoing, func(int, pluginapi.Receipt)) {
	panic("publishes go through the memory transport")
}
