// SPDX-License-Identifier: Apache-2.0

// Package simulation has only tests. They run one to three real hosts under testing/synctest,
// on the in-memory broker and journal, and check the delivery guarantees.
//
// A seed decides everything about a run:
//
//  1. A configuration: the source, the journal, the subscription's rules and a memory budget.
//  2. A plan: when messages are published, and when faults begin and end.
//  3. The length and result of each handler run, and the latency of each call.
//
// After the last fault, the hosts must finish all messages. Package history then checks the run
// against what Host.Explain promises for the configuration.
//
// # Faults
//
// A plan draws from these faults:
//
//   - Handlers are slow, hang, fail, panic or snooze, or their dependency is down.
//   - Hosts are killed, restarted, frozen or paused. A power cut also undoes the journal's unsynced writes.
//   - The broker goes down, rebalances, or reports late that it has taken a delivery back.
//   - A source with leases loses acks or replies, fails extensions, or reaches its delivery limit.
//   - Destinations are missing, full, slow or without a leader.
//   - Journal calls fail, hang, or commit without replying.
//   - A destination stays broken, or one message's handler always fails, snoozes or hangs.
//
// One seed in twelve has the default durations, a backlog, and faults of up to 30 minutes. The others use short
// durations, which take less CPU time.
//
// # Rules
//
// Every run must also keep these rules:
//
//   - A message is duplicated or lost only if a fault struck while that message was in flight.
//   - A fault repeats a run at most twice, and twice more for each lease that it outlasts. A failed journal write
//     adds one repeat for each delivery.
//   - A message is dead-lettered only when its rules call for that.
//   - A lost ack, reply or refund costs no repeat and no attempt, if the leases outlast the fault.
//   - Every row of the order table in docs/reference/guarantees.md holds.
//   - Each replica's open circuit spreads its probes, and uses no retry's last attempt while it could run a new
//     message.
//   - No message waits for over 5 seconds beside an idle worker on any replica, unless a fault, a delay or a
//     documented rule explains it.
//   - Forwarded messages arrive. With KeepOrder, those with the same key arrive in order.
//   - A scheduled message is not early, lost, or sent after it was replaced or cancelled. Each cancel's answer is
//     right.
//   - A waiting message does not use up the broker's delivery limit.
//   - Waiting messages do not stop the host from reading, if the broker drops messages when its queue is full.
//   - If a fault never ends, unrelated messages still finish.
//   - Health and the log report every stall, and never report one when there is no fault.
//
// Package internal/testkit/history checks loss, order, repeats, probes, waits and intake. Change such a check
// there, because the crash and chaos tests share it. The simulation only says what a configuration promises, and what
// its faults excuse.
//
// When you add a rule to package host, draw it in rules_test.go. TestEveryRuleIsDrawn fails until you do.
//
// # Sources with leases
//
// About a quarter of the seeds read internal/testkit/leasetest through package driver. It models the PostgreSQL
// queue and SQS FIFO. If you change how the PostgreSQL queue returns messages, its contract test fails until the
// model follows.
//
// # Lossy runs
//
// About a quarter of the seeds use host.Lossy, and have only the rules that they draw. The others get the
// defaults of a journal, or a dead-letter destination if they have no journal. They may discard a message only
// if a handler or a rule drops it. If their source redelivers unacked messages, no crash may lose one either.
//
// # Excuses
//
// A fault may duplicate or lose only the messages that were in flight when it happened. It "excuses"
// those, and the run's other messages are still checked. The test prints the share of runs and
// messages to which each check has applied.
//
// # Costs and waits
//
// Excuses have limits. Package history counts the handler runs that a fault repeats, and the probes of an open
// circuit. It also finds each message that waits beside an idle worker, on any replica. A fault, a retry delay
// or a documented rule must explain that wait. The file wait_test.go lists these explanations.
//
// # Partial faults
//
// Some seeds make another run, in which only one replica's dependency fails, or only the handlers of a few huge
// messages hang under a small memory budget. The other replicas and workers must continue.
//
// Select these runs with -run Simulation/partial.
//
// # Power cuts
//
// Most kills of a host with its own journal also undo the writes that SQLite would not have synced.
//
// # Endless faults
//
// In some seeds a destination stays broken, or one message's handler always fails, snoozes or
// hangs. The messages that do not depend on it must finish, and a host must report the broken
// destination or the hung handler. Only then is the fault lifted, so that the run can end.
//
// # Stalls
//
// A watcher follows the messages in the broker and the journal. If they stand still while no
// handler, pause, circuit breaker or retry delay explains it, a host must report a stall. No host
// may report one unless a fault began at least a minute earlier.
//
// # Scheduled messages
//
// Some seeds schedule, replace and cancel messages: on their own, in transactions and in handlers.
// For each name, the calls and the sends must have an order that fits their times and explains
// every answer. A call that has failed may have had either effect, at any later time.
//
// A handler cannot see when its messages are stored, so the journal supplies that time. Apart from
// that, the check uses only the results of the calls and the messages in the broker.
//
// # Gateways
//
// Some seeds run a gateway instead: one or two hosts that read a broker like Mosquitto, which drops
// its overflow, and forward over an uplink that is slow, stalls or gets cut. The files gateway*_test.go
// model both plugins and both brokers, so the checks know exactly which receipts a fault has lost.
// Fixed scenarios run the same model with Mosquitto's real limits.
//
// These runs check that:
//
//   - The source drops nothing, and waiting costs no attempt.
//   - With a journal, no message stays in the source for over 10 seconds, even if the uplink fails or the worker
//     cannot start.
//   - Only publishes in flight at a fault repeat. On one replica, they never repeat on the same connection.
//   - A graceful restart or a second replica repeats nothing while the link works, unless the shutdown times out.
//   - With one replica and one worker, slowness alone reorders nothing.
//   - A refused message waits for its backoff, and the other topics keep moving.
//   - While the uplink is down, the host reads and rewrites only probes.
//   - Stored publishes go oldest first, starting within 2 seconds of the reconnect.
//
// A link is "stuck" while its plugin is disconnected, or has had no receipt for 10 seconds. A publish
// may repeat only in these cases:
//
//   - A disconnect or a kill lost its receipt, or a kill left its message in both the source and the journal.
//   - Its receipt did not come within the shutdown timeout.
//   - Its link was stuck during a shutdown, and its message was neither acked nor in the journal.
//   - Its link was stuck, and a second replica could claim its entry.
//
// Add a fixed scenario to gatewayScenarios, and run them with -run Gateway. Some also check that journal writes stop
// again after a stall. Pass -history to see every event of a failure.
//
// # Gateways that call Publish
//
// Some seeds make another run, in which a gateway's handler calls Publish and returns its error. It has no KeepOrder,
// and mixes quick and slow calls. The source has Mosquitto's real limits, and the outage outlasts them. Slow calls and
// surges make messages wait in the spool.
//
// The checks of a gateway apply, except for the limits of 2 and 10 seconds, because messages also wait for workers.
// After a reconnect, one replica must run its stored messages before new ones, unless a restart or a second outage intervenes.
// A publish may also repeat if its call failed while the plugin had the message.
//
// Select these runs with -run Simulation/publish. Their fixed scenarios are in publishScenarios.
//
// # Moves
//
// Some seeds make a second run, in which an operator moves the service between three brokers with the
// same capabilities. Two of them have the same transport, and differ in their groups. All other checks
// still apply, and neither a move nor its deploy excuses a duplicate. See the files move*_test.go.
//
// Nothing may run during a move, stay at the old broker, or lose its attempts or due time. Select these runs with
// -run Simulation/moves.
//
// # Freezes
//
// A goroutine cannot be stopped from outside. While a process is frozen, its calls to the broker
// and the journal wait instead, and its handlers neither start nor finish.
//
// # Repeating a seed
//
// Each random decision depends only on the seed and the name of the message or call, not on earlier
// decisions. The Go runtime still orders simultaneous events and select cases at random, so a seed
// may need a few runs to fail again.
//
// # Known failures
//
// The tables in known_test.go have the seeds and scenarios that have failed, and mark those that still can. Such an
// open failure is only logged by the default tier, but fails the test if you select its seed.
package simulation
