// SPDX-License-Identifier: Apache-2.0

// Package crash tests the guarantees of Host.Explain by killing a service under load.
//
// Each round runs a host in a child process and repeatedly sends SIGKILL to one party: the
// host, its source plugin or its dead-letter plugin. The service must then recover and empty
// its journal. A message may be lost or duplicated only if Explain allows that for the party
// and for a stage that the message passes through.
//
// The rounds cover native requeues, copies, and local retries with and without a journal. The service is
// lossy only in the rounds that combine a journal with requeues on RabbitMQ or SQS, which needs that rule.
// Each round records its events, and package history checks them. Where Explain promises key order
// through restarts, an old message may finish after a newer one only if the newer one runs again.
// The same is checked for one instance on NATS, and on a classic queue of RabbitMQ.
//
// Fixed scenarios cover a burst of due retries, attempt limits across restarts, and a message
// that crashes the host. Brokers keep their default queue limits.
//
// One table restarts a service gracefully in the middle of a backlog, on every transport and with default
// settings. No message may be lost, and KeepOrder must hold.
//
// A further run has three replicas that share a PostgreSQL journal and read from Pulsar. Under load
// it kills replicas permanently, shuts them down, freezes or isolates them past their lease, and
// crashes the database. No message may be lost. Keys must stay in order, except that a frozen
// replica may finish the handlers that it was running. A table written through the inbox must have
// exactly one row for each message. Committed outbox messages must arrive in commit order with
// stable IDs, and others must not arrive. The run reports how long takeovers took.
//
// The same run is repeated on the transport postgres, with its topics in the journal's database.
// It is also repeated on SQS FIFO queues, with an SNS topic for the outbox.
//
// Two replicas on PostgreSQL and NATS cancel thousands of named messages as they fall due, and are killed
// in turn. A message must be sent if and only if no cancel succeeded, and never early.
//
// Two replicas move from postgres to Kafka under load, and one is killed during the drain. The flag -moves
// adds other moves, aborted ones, and a kill at each step. Each message must have one effect, in key order.
// It also moves two services that share their topics from postgres to NATS, and one service from postgres
// through RabbitMQ and SQS back to postgres.
//
// On NATS, RabbitMQ, Kafka and postgres, three members of one consumer group join, leave and crash
// under load, and the broker is restarted and killed. No message may be lost. Long runs do this on SQS
// too, without broker faults, because the moto emulator keeps its queues in memory.
//
// Mosquitto is shut down and restarted under load, with persistence, while the service runs and
// while it is down. No message may be lost. The load stays within the broker's default queue limit.
//
// "go test" makes a few kills. The rounds on Pulsar, RabbitMQ and Kafka also need the build tag long.
// For a long run, with the totals of each transport:
//
//	make crash KILLS=2000 SEED=1 BURST=20000 FAULTS=20 TRANSPORTS="Pipe File ZeroMQ MQTT Pulsar NATS RabbitMQ Kafka SQS PostgresQueue PostgreSQL"
//
// PostgresQueue selects all runs on the transport postgres, and PostgreSQL the replicas on Pulsar and
// NATS. FAULTS is the number of random faults for replicas, in each group and for Mosquitto.
// The seed selects the kill points, but process scheduling still varies between runs.
// Mosquitto is not killed, because it then loses confirmed messages. Pulsar is not killed either, and
// SIGKILL does not simulate a power failure.
package crash
