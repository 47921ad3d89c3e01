// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"context"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/session"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

// PruneSubscriptions saves the filters that a resumed session may still have.
func (c *conn) PruneSubscriptions(recorded []pluginapi.Queue) {
	if c.endpoint.cleanStart() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, q := range recorded {
		// A broker disconnects a client that sends an invalid filter.
		if topic.CheckFilter(q.Name) == nil && (q.Group == "" || topic.CheckGroup(q.Group) == nil) {
			c.recorded = append(c.recorded, session.Filter{Name: q.Name, Group: q.Group})
		}
	}
}

// prune is called when the broker has granted rt. After the last grant, each connection unsubscribes the
// recorded filters that it does not read. prune waits for that until ctx ends.
func (c *conn) prune(ctx context.Context, rt *route) {
	recorded := c.noteGrant(rt)
	if len(recorded) == 0 {
		return
	}
	for _, o := range c.all() {
		o.Prune(ctx, recorded)
	}
}

// noteGrant returns the recorded filters once every route is granted. It covers all connections, because a
// filter may have moved from one to another.
func (c *conn) noteGrant(rt *route) (recorded []session.Filter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rt.granted = true
	for _, o := range c.connections {
		for _, other := range o.routes {
			if !other.granted {
				return nil
			}
		}
	}
	recorded, c.recorded = c.recorded, nil
	return recorded
}
