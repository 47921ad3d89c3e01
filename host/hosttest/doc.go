// SPDX-License-Identifier: Apache-2.0

// Package hosttest tests services without plugin processes or external brokers.
// An in-memory [Broker] delivers the test's messages, records every verdict and
// publish, and injects faults.
//
//	func TestShipping(t *testing.T) {
//		b := hosttest.NewBroker()
//		h := host.New(b.Replace(), hosttest.Logger(t))
//		registerShipping(h) // the service's own setup code
//		s := hosttest.Start(t, h)
//
//		b.Deliver("orders", hosttest.Text("bread"))
//		s.Wait() // until everything is settled
//		if got := b.Published("shipped"); len(got) != 1 {
//			t.Errorf("shipped %v, want one message", got)
//		}
//	}
//
// For a service.Service, call [StartService] instead. It adds the service's defaults and an
// in-memory journal with dead letters, an inbox and an outbox.
//
// # Time
//
// With testing/synctest, everything uses the bubble's fake clock, so an hour of
// backoff or a plugin restart takes no real time. Create the broker and the host
// inside the bubble. To skip days of retries, or days until a scheduled message is due, use
// [Service.Sleep].
//
// Startup and delivery take no fake time, so handlers run exactly when the policy
// says. Waits poll, however. They can return a microsecond late, or a fraction of
// their duration late for events that the broker cannot see, such as a sleeping
// hook. Round any time that you measure after a wait.
//
// # Modeling a transport
//
// Use [Broker.Source] to give a subscription its real transport's capabilities:
//
//	pipe, file, MQTT QoS 0       Stream; Address is "" for a pipe without loopback
//	                             and for a pattern of file keys
//	file with a group            Group
//	ZeroMQ                       Stream; Address is "" unless the socket is bound
//	MQTT QoS 1 and 2             Session; UnsettledLost without a persistent session
//	Pulsar Shared, KeyShared     CountingTopic; an ack timeout sets MaxDelay,
//	                             MaxHold and UnsettledOnTimeout
//	Pulsar Exclusive, Failover   the same, without delivery counts
//	Kafka, NATS, RabbitMQ        the functions of those names
//	PostgreSQL                   NATS; with KeepOrder, also OrdersKeys
//	other log with offsets       Log
//	Redis Streams example        CountingLease, unordered; MaxHold is its hold
//	SQS and similar              CountingLease; MaxHold is the visibility timeout
//	SQS FIFO                     the same, with OrdersKeys
//	lease without requeue        Lease
//	other queue                  Queue, or CountingQueue if the broker counts
//	queue with delayed requeue   DelayQueue
//
// For an MQTT filter, clear Address and pass Matching(Topics) to [NewBroker]. To end the
// replay of a file, call [Broker.CatchUp].
//
// Destinations default to [Stored], which accepts any headers and payload. Use
// [Broker.Destination] to apply the real limits: [Enveloped] for a pipe or file, or
// the values printed by "longshore plugin describe". Tests then catch rejected
// headers, oversized messages and missing dead-letter headers.
//
// # Waits and failures
//
// Every wait has a timeout (see [WaitLimit]) and ends early if the host stops. A
// failed wait reports what happened instead and the state of the messages. A test
// also fails if its host does not shut down or returns an unexpected error.
//
// # Debugging
//
// In a synctest bubble, a breakpoint stops the clock. Outside one, raise [WaitLimit], and give
// the subscription a source without leases, such as [Group].
//
// # Caveats
//
//   - The synctest clock advances only while all goroutines are durably blocked. A
//     handler waiting on a mutex, file or real connection stops the clock and every
//     timeout with it. Only the -timeout flag of go test ends such a hang.
//   - The default window does not follow the handler's pace, so that tests are
//     repeatable. It is fixed at 1024 messages, or 64 for a source without acks.
//     host.Window overrides it.
//   - The broker models capabilities, not a specific transport, and accepts any
//     settings and options. Validate those against the real transport's schema. For
//     a Go transport, this needs no plugin process; see the example.
package hosttest
