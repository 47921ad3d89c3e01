// SPDX-License-Identifier: Apache-2.0

//go:build integration && chaos

package rabbitmq_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// Both services connect to the node that survives. It leads the first one's queue, and so keeps
// answering queries about it.
func TestServicesAreUnreadyWhileTheClusterHasNoMajority(t *testing.T) {
	nodes := rabbitmqbroker.StartCluster(t, 3)
	f := fixtureAt(t, nodes[0].URL)
	queues := []string{f.queue("q", "quorum"), fixtureAt(t, nodes[1].URL).queue("q", "quorum")}
	var services []*servicetest.Service
	for _, queue := range queues {
		s, in := f.service()
		s.Handle(in.Subscription(queue), servicetest.Always(nil))
		s.Start()
		f.inject("", queue, numbered(1)...)
		s.AwaitRuns(1)
		services = append(services, s)
	}
	nodes[1].Process.Kill()
	nodes[2].Process.Kill()
	killed := time.Now()
	for _, s := range services {
		s.Eventually("the service is unready", func() bool {
			return !s.Ready() && strings.Contains(s.Health().Endpoints[0].Reason, "majority") && !hasBacklog(s)
		})
		t.Logf("unready after %v", time.Since(killed))
	}

	var starting sync.WaitGroup
	for _, node := range nodes[1:] {
		starting.Go(func() {
			if err := node.Start(); err != nil {
				t.Error(err)
			}
		})
	}
	starting.Wait()
	for i, s := range services {
		s.Eventually("the service is ready", s.Ready)
		f.inject("", queues[i], numbered(2)[1])
		s.Eventually("the next message is handled", func() bool { return strings.HasSuffix(strings.Join(s.Runs(), ""), " 1") })
		s.Cancel()
		s.ExpectCleanExit()
	}
}
