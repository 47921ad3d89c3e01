// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// Driver is [Transport] with its default capabilities, implemented with package driver.
var Driver = driver.Driver[struct{}]{
	Name: "benchdriver", Version: "1",
	Capabilities: requeued, Publishing: publishing, SubscriptionOptions: pluginapi.SchemaOf[Options](),
	Dial: func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) { return session{}, nil },
}

type session struct{}

func (session) Read(_ context.Context, sub *driver.Subscription) error {
	var o Options
	if err := sub.Options.Bind(&o); err != nil {
		return err
	}
	s := newSubscription(o)
	return sub.Poll(func(ctx context.Context, room pluginapi.Room) error {
		b, err := s.Receive(ctx, room)
		sub.Put(b.Deliveries...)
		return err
	})
}

func (session) Settle(context.Context, []pluginapi.Verdict, func(int, error)) {}

func (session) Send(ctx context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	conn{}.Publish(ctx, msgs, done)
}

func (session) Close(context.Context) error { return nil }
