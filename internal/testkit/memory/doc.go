// SPDX-License-Identifier: Apache-2.0

// Package memory is a message broker for tests. The [Broker] runs in the test process,
// and a plugin (memory/transport, longshore-transport-memory) connects to it. A test
// can switch every capability of a source or destination and inject faults. The broker
// records the fate of each message, even if the plugin or the host crashes.
//
//	b := memtest.Start(t)                       // broker on a socket, plugin built
//	b.Publish("orders", memory.Text("m01"))
//	endpoint := h.Endpoint("mem", host.Plugin{Name: "memory", Path: b.Path},
//		b.Settings.With("orders", settings.Queue()))
//	...
//	c, err := b.Client(ctx, "mem")              // the connected plugin
//	err = c.Kill()
//	err = b.WaitSettled(ctx, "orders", 1)
//
// # The path of a message
//
// Publishing adds a record to a queue. When a consumer (an open subscription) has
// credit, the broker sends the record to the consumer's peer (a plugin connection). The
// plugin hands the delivery off, which means that it returns it to the host from
// Receive. The host's verdict then acks, rejects or requeues the record.
//
// Every message is in exactly one [State] at a time. A [View] shows the states, and
// [Totals.Check] verifies that they add up. A message counts as a duplicate if an
// earlier one in its queue had the same payload and retry count header.
//
// # Consumer groups
//
// Subscriptions with the same name and a session timeout form a group, as on Kafka. Each
// scope is a partition, which one member owns at a time. Partitions move when a member
// joins or leaves, and on [Broker.Rebalance]. The new owner gets a partition once the old
// one has handed it over. A silent or disconnected member keeps its partitions until its
// session expires, and learns of the loss only from its next heartbeat.
//
// # Time
//
// Delays and ack deadlines use package time, so a broker in a testing/synctest bubble
// follows the fake clock. Sockets do not work with a bubble, so run the transport in
// process there and connect it with [Broker.Dial].
package memory
