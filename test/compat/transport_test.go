// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// received is the recorded form of a delivery. Journals store a delivery's identity and its plugin data
// (carry), so those two must not change between releases.
type received struct {
	Payload     string    `json:"payload"`
	Headers     []string  `json:"headers,omitempty"`
	Attempt     uint32    `json:"attempt"`
	Identity    string    `json:"identity"`
	Carry       string    `json:"carry,omitempty"`
	PublishedAt time.Time `json:"published_at,omitzero"`
}

func receivedFrom(d pluginapi.Delivery) received {
	r := received{
		Payload:     strconv.Quote(string(d.Message.Payload)),
		Attempt:     d.Attempt,
		Identity:    hex.EncodeToString(d.Identity),
		Carry:       string(d.Carry),
		PublishedAt: d.PublishedAt.UTC(),
	}
	for _, h := range d.Message.Headers {
		r.Headers = append(r.Headers, fmt.Sprintf("%s=%q", h.Name, h.Value))
	}
	return r
}

// client calls a transport without a host, and fails the test on any error.
type client struct {
	t    *testing.T
	ctx  context.Context //nolint:containedctx // bounds every wait of the test
	conn pluginapi.Conn
}

func connect(t *testing.T, transport pluginapi.Transport, settings any) client {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	t.Cleanup(cancel)
	conn, err := servicetest.Configure(t, transport, settings, nil, nil).Connect(ctx, nil)
	check(t, err)
	t.Cleanup(func() { conn.Close(ctx) })
	return client{t, ctx, conn}
}

func (c client) publish(messages ...pluginapi.Outgoing) {
	c.t.Helper()
	for _, receipt := range servicetest.Publish(c.ctx, c.t, c.conn, messages...) {
		if receipt.Status != pluginapi.ReceiptConfirmed {
			c.t.Fatalf("publish: %v", receipt.Fault)
		}
	}
}

func (c client) subscribe(name string, options any) pluginapi.Subscription {
	c.t.Helper()
	encoded, err := pluginapi.EncodeOptions(options)
	check(c.t, err)
	sub, err := c.conn.Subscribe(c.ctx, pluginapi.Registration{Name: name, Options: encoded, KeepOrder: true})
	check(c.t, err)
	c.t.Cleanup(func() { sub.Close(c.ctx) })
	return sub
}

// next waits for one delivery.
func (c client) next(sub pluginapi.Subscription) pluginapi.Delivery {
	c.t.Helper()
	batch, err := sub.Receive(c.ctx, pluginapi.Room{Messages: 1, Bytes: servicetest.AmpleRoom.Bytes})
	check(c.t, err)
	if len(batch.Deliveries) != 1 || batch.Deliveries[0].Undecodable != nil {
		c.t.Fatalf("got %+v, want one decoded delivery", batch)
	}
	return batch.Deliveries[0]
}
