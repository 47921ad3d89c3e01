// SPDX-License-Identifier: Apache-2.0

//go:build integration

package chaos

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// cluster is the running nodes of a broker. It serves one trial after another.
type cluster struct {
	broker
	nodes   []*daemon.Server
	network *network
}

func startCluster(t *testing.T, b broker) *cluster {
	n := newNetwork(t)
	return &cluster{broker: b, nodes: b.start(t, n.route), network: n}
}

// urls returns the addresses of all nodes, starting at the index first.
func (c *cluster) urls(first int) (urls []string) {
	for i := range c.nodes {
		urls = append(urls, c.nodes[(first+i)%len(c.nodes)].URL)
	}
	return urls
}

// restore ends all faults of the nodes and of the network.
func (c *cluster) restore() error {
	c.network.heal()
	errs := make([]error, len(c.nodes))
	var starting sync.WaitGroup
	for i, node := range c.nodes {
		if hasExited(node) {
			starting.Go(func() { errs[i] = node.Start() }) // a node may wait for another
		} else {
			node.Process.Signal(syscall.SIGCONT)
		}
	}
	starting.Wait()
	return errors.Join(errs...)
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

func hasExited(s *daemon.Server) bool {
	select {
	case <-s.Process.Exited():
		return true
	default:
		return false
	}
}
