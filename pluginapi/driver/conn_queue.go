// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"

	"github.com/longshore-go/longshore/pluginapi"
)

// These methods implement pluginapi.QueueChanger by forwarding to the session, if it supports them.

func (c *conn) QueueStore() string {
	if lister, ok := c.link.latestSession().(pluginapi.QueueLister); ok {
		return lister.QueueStore()
	}
	return ""
}

func (c *conn) Queues(ctx context.Context) (queues []pluginapi.Queue, err error) {
	err = ask(ctx, c.link, "list its queues", func(ctx context.Context, l pluginapi.QueueLister) error {
		queues, err = l.Queues(ctx)
		return err
	})
	return queues, err
}

func (c *conn) ListQueued(ctx context.Context, q pluginapi.QueueQuery) (page pluginapi.QueuePage, err error) {
	err = ask(ctx, c.link, "list its queues", func(ctx context.Context, l pluginapi.QueueLister) error {
		page, err = l.ListQueued(ctx, q)
		return err
	})
	return page, err
}

func (c *conn) DeleteQueued(ctx context.Context, q pluginapi.Queue, ids []string) (changed []string, err error) {
	err = ask(ctx, c.link, "change its queues", func(ctx context.Context, changer pluginapi.QueueChanger) error {
		changed, err = changer.DeleteQueued(ctx, q, ids)
		return err
	})
	return changed, err
}

func (c *conn) RunQueued(ctx context.Context, q pluginapi.Queue, ids []string) (changed []string, err error) {
	err = ask(ctx, c.link, "change its queues", func(ctx context.Context, changer pluginapi.QueueChanger) error {
		changed, err = changer.RunQueued(ctx, q, ids)
		return err
	})
	return changed, err
}
