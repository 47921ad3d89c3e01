// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/pluginapi"
)

// Publish adds all messages in one round trip, in their order.
func (c *conn) Publish(ctx context.Context, msgs []pluginapi.Outgoing, done func(i int, r pluginapi.Receipt)) {
	pipe := c.client.Pipeline()
	adds := make([]*redis.StringCmd, len(msgs))
	for i, m := range msgs {
		adds[i] = pipe.XAdd(ctx, &redis.XAddArgs{Stream: m.Message.Name, Values: fieldsOf(m.Message)})
	}
	_, failed := pipe.Exec(ctx)
	for i, add := range adds {
		id, err := add.Result()
		if id == "" { // go-redis sets no error on the commands if the login fails
			err = cmp.Or(err, failed, errAnswer)
		}
		done(i, c.receipt(id, err))
	}
}

// receipt classifies a publish result. Only a server reply or a failed dial is
// certain. After any other error, the message may have arrived.
func (c *conn) receipt(id string, err error) pluginapi.Receipt {
	if err == nil {
		return pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed, Position: []byte(id)}
	}
	r := pluginapi.Receipt{Status: pluginapi.ReceiptRefused, Fault: c.fault(err)}
	if sent(err) {
		r.Status = pluginapi.ReceiptUnknown
	}
	return r
}
