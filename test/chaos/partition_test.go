// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"os"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/netns"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

const (
	// shortCut is a network outage that ends before another replica can take over.
	shortCut = 4 * time.Second
	// normalCut is a network outage that outlasts a replica's lease and a Kafka session.
	normalCut = 20 * time.Second
	// longCut is a network outage that also outlasts NATS's ack wait and the publish timeout.
	longCut = 45 * time.Second
)

// partition is one way to cut a replica off from the broker or the database.
type partition struct {
	name             string
	broker, database bool // which servers the replica is cut off from
	traffic          netns.Traffic
	lasts            time.Duration // the minimum duration of the outage
	// healsEarly restores the network while Pulsar still has the old connection, and would accept its packets.
	healsEarly  bool
	oneDatabase bool   // the topics are in the journal's database
	freezes     bool   // suspend the replica and its plugin instead of dropping packets
	only        broker // the one broker that it applies to; nil means all
}

func (p partition) String() string { return p.name }

var partitions = []partition{
	{name: "broker-both", broker: true, traffic: netns.Both, lasts: normalCut, healsEarly: true},
	{name: "broker-out", broker: true, traffic: netns.Outgoing, lasts: normalCut},
	{name: "broker-in", broker: true, traffic: netns.Incoming, lasts: normalCut},
	{name: "broker-existing", broker: true, traffic: netns.Existing, lasts: normalCut},
	{name: "broker-short", broker: true, traffic: netns.Both, lasts: shortCut},
	{name: "broker-long", broker: true, traffic: netns.Both, lasts: longCut},
	{name: "postgres-both", database: true, traffic: netns.Both, lasts: normalCut},
	{name: "postgres-out", database: true, traffic: netns.Outgoing, lasts: normalCut},
	{name: "postgres-in", database: true, traffic: netns.Incoming, lasts: normalCut},
	{name: "postgres-existing", database: true, traffic: netns.Existing, lasts: normalCut},
	{name: "isolated", broker: true, database: true, traffic: netns.Both, lasts: normalCut},
	{name: "shared-both", database: true, traffic: netns.Both, lasts: normalCut, oneDatabase: true, only: postgresBroker{}},
	{name: "shared-existing", database: true, traffic: netns.Existing, lasts: normalCut, oneDatabase: true, only: postgresBroker{}},
	{name: "frozen", freezes: true, lasts: normalCut, only: postgresBroker{}},
}

// The trials share their servers, and run in parallel. Each drops only its own replica's packets.
func TestKeysKeepTheirOrderThroughPartitions(t *testing.T) {
	chosen := chooseFaults(t).partitions
	if len(chosen) == 0 {
		t.Skip("no partition is chosen: run make chaos FAULTS=partitions")
	}
	chosenBrokers := choose(t, *clusterNames, brokers)
	// Build first, because Go cannot download modules inside the namespace.
	programtest.Path(t, "./test/thirdparty/nats-test-server")
	for _, b := range chosenBrokers {
		buildPlugin(t, b)
	}
	servers := netns.Isolate(t)
	if servers == nil {
		return
	}

	var table partitionTable
	t.Cleanup(func() { table.print(os.Stdout) })
	database := postgres.New(t, "fsync=off", "max_connections=500")
	for _, b := range chosenBrokers {
		brokerURL := b.startNode(t)
		for _, p := range chosen {
			if p.only != nil && p.only != b {
				continue
			}
			result := table.add(b, p)
			t.Run(b.String()+"/"+p.name, func(t *testing.T) {
				t.Parallel()
				t.Cleanup(func() { result.failed = t.Failed() })
				tr := &partitionTrial{T: t, partition: p, broker: b, brokerURL: brokerURL, databaseURL: database.Database(t), result: result}
				if p.oneDatabase {
					tr.brokerURL = tr.databaseURL
				}
				tr.run(servers)
			})
		}
	}
	if len(table) == 0 {
		t.Fatalf("none of the partitions %v applies to %v: choose other faults or clusters", chosen, chosenBrokers)
	}
}
