// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import "github.com/longshore-go/longshore/host"

// peerGroup is the test's own consumer group.
const peerGroup = "peer"

// clusterBroker holds the broker-specific parts of a cluster test. Its constructors, such as
// onPostgresQueue, also configure the replicas for that broker.
type clusterBroker struct {
	peerOptions object      // subscription options that deliver in publish order
	peerRules   []host.Rule // handler rules that keep that order
	withKey     func(key string) host.SendOption
	awaitEmpty  func(topic, group string) // waits until a group has acked all messages
	crashes     bool                      // the broker crashes with the database, so a publish can fail

	// The destination of payments, and the queue from which the test reads them. Both default to the payments topic.
	paymentsTo, peerPayments string
}

func onPulsar(c *cluster) clusterBroker {
	broker := pulsar.Broker(c.t)
	c.config.Plugin, c.config.Settings = plugin(c.t, "pulsar"), object{"url": broker.URL()}
	c.config.JobOptions = object{"subscription": serviceName, "type": "key_shared"}
	c.config.PaymentOptions = object{"subscription": serviceName, "type": "shared"}
	return clusterBroker{
		peerOptions: object{"subscription": peerGroup, "type": "exclusive"},
		withKey:     func(key string) host.SendOption { return host.WithOptions(object{"key": key}) },
		awaitEmpty:  func(topic, group string) { broker.AwaitBacklog(topic, group, 0) },
	}
}

// onPostgresQueue keeps the topics in the journal's database, so a crash or an isolation affects both.
func onPostgresQueue(c *cluster) clusterBroker {
	const isEmpty = "SELECT messages = 0 FROM longshore_queue.status WHERE topic = $1 AND group_name = $2"
	c.config.Plugin, c.config.Settings = plugin(c.t, "postgres"), object{"url": c.config.Database}
	c.config.JobOptions = object{"group": serviceName, "lease": takeover}
	c.config.PaymentOptions = c.config.JobOptions
	c.config.OutboxKey = "books"
	return clusterBroker{
		peerOptions: object{"group": peerGroup},
		// A database crash can lose a fetch's response. Without KeepOrder, newer messages would then overtake
		// the messages that the fetch leased.
		peerRules:  []host.Rule{host.ByKey(), host.KeepOrder()},
		withKey:    host.WithKey,
		awaitEmpty: func(topic, group string) { check(c.t, c.poll(isEmpty, topic, group)) },
		crashes:    true,
	}
}
