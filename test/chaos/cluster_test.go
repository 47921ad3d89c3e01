// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// cluster is a broker's running nodes. Successive trials reuse it.
type cluster struct {
	broker
	nodes   nodes
	network *network
}

func startCluster(t *testing.T, b broker) *cluster {
	n := newNetwork(t)
	return &cluster{broker: b, nodes: b.start(t, n.route), network: n}
}

// urls returns the addresses of all nodes, rotated so that the node at the given index comes first.
func (c *cluster) urls(first int) []string {
	urls := c.nodes.urls()
	first %= len(urls)
	return slices.Concat(urls[first:], urls[:first])
}

// restore ends all faults of the nodes and of the network.
func (c *cluster) restore(t *testing.T) {
	c.network.heal()
	c.nodes.restore(t)
}

// ask repeats a request to the cluster until it succeeds.
func (c *cluster) ask(t *testing.T, what string, request func(ctx context.Context, urls []string) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	err := persist(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return request(ctx, c.urls(0))
	})
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}
