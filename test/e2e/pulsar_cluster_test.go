// SPDX-License-Identifier: Apache-2.0

//go:build integration && long && unix

package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// Three hosts read a partitioned topic while the broker that owns it is killed.
func TestPulsarClusterFailover(t *testing.T) {
	if !*soak {
		t.Skip("run by make soak-pulsar")
	}
	const messages, partitions = 20_000, 4
	partition := func(i int) string { return fmt.Sprintf("%s-partition-%d", stormTopic, i) }
	survivor, owner := pulsarbroker.StartCluster(t)
	survivor.CreatePartitioned(stormTopic, partitions)
	if survivor.Stats(partition(0)).Owner != owner.ID() {
		survivor.Admin(http.MethodPut, "namespaces/public/default/0x00000000_0xffffffff/unload?destinationBroker="+owner.ID(), nil, nil)
	}
	x := &pulsarStorm{
		t: t, size: pulsarStormSize{messages: messages, brokerKills: 1}, script: mixedScript, b: survivor, peer: newPulsarPeer(t, survivor),
		url:  owner.URL() + "," + survivor.Address(),
		runs: map[pulsarRun]int{}, done: make([]bool, messages), duplicates: make([]int, 2),
	}
	for range stormHosts {
		x.startHost(settings.TypeShared)
	}
	x.feed(0, messages/4, false)
	x.feed(messages/4, messages*3/4, true)
	survivor.Await(partition(0), "the second broker serves the hosts", func(s pulsarbroker.Stats) bool {
		return s.Owner == owner.ID() && x.finished.Load() > messages/4
	})
	x.disruptions.Add(1)
	owner.Kill()
	if n := x.finished.Load(); n == messages*3/4 {
		t.Fatal("no messages were in flight at the kill")
	}
	survivor.Await(partition(0), "the first broker takes over", func(s pulsarbroker.Stats) bool { return s.Owner == survivor.ID() })
	x.feed(messages*3/4, messages, false)
	for i := range partitions {
		survivor.AwaitBacklog(partition(i), pulsarSub, 0)
	}
	x.checkResults()
}
