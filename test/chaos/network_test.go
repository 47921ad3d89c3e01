// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"maps"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
)

// network carries the traffic between the nodes of a cluster. Clients do not use it.
type network struct {
	t *testing.T

	mu    sync.Mutex
	links map[string]link // by the listener's address
}

// link is the proxy in front of one listener of a node.
type link struct {
	*tcpproxy.Proxy
	node int
}

func newNetwork(t *testing.T) *network { return &network{t: t, links: map[string]link{}} }

// route implements [daemon.Route]. It returns the address of a proxy in front of a node's listener.
func (n *network) route(node int, listener string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, ok := n.links[listener]; !ok {
		n.links[listener] = link{tcpproxy.Start(n.t, listener, tcpproxy.Chunks), node}
	}
	return n.links[listener].Address()
}

// isolate stalls all traffic to and from a node. Like a real network failure, it closes no connection.
func (n *network) isolate(node int, p *daemon.Process) {
	for _, l := range n.all() {
		if l.node == node {
			l.Stall()
			continue
		}
		l.StallClients(func(client net.Addr) bool {
			owns, err := p.Owns(client)
			if err != nil {
				n.t.Error(err)
			}
			return owns
		})
	}
}

func (n *network) heal() {
	for _, l := range n.all() {
		l.Resume()
	}
}

func (n *network) all() []link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Values(n.links))
}
