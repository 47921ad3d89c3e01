// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func TestOpenTransactionBlocksTheBacklogOnlyWithReadCommitted(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	must(err)
	t.Cleanup(cluster.Close)
	connect := func(options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.DisableClientMetrics())...)
		must(err)
		t.Cleanup(client.Close)
		return client
	}
	ordinary, transactional := connect(), connect(kgo.TransactionalID("open"))
	must(transactional.BeginTransaction())
	for _, producer := range []*kgo.Client{ordinary, transactional, ordinary} {
		must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	}

	for readCommitted, blocked := range map[bool]int{true: 2, false: 0} {
		m := member{consumer: &consumer{
			session: &session{admin: kadm.NewClient(ordinary)},
			sub:     &driver.Subscription{Registration: pluginapi.Registration{Name: "orders"}},
			options: settings.SubscribeOptions{Group: "shop", ReadCommitted: &readCommitted},
		}}
		got, err := m.backlog(t.Context())
		must(err)
		if got.Backlog != 3 || got.BacklogBlocked != blocked || got.CountedAt.IsZero() {
			t.Errorf("with read_committed %t, got %+v, want a dated backlog of 3 with %d blocked", readCommitted, got, blocked)
		}
	}
}
