// SPDX-License-Identifier: Apache-2.0

// Package chaos tests a service on clusters of NATS, Kafka, RabbitMQ, Pulsar and PostgreSQL while
// their nodes fail, and on single nodes while the network drops its packets. README.md describes
// the faults and the checks.
//
// A cluster fault has a trial of its own, with new topics and two teams of two replicas. One team is a
// service with default timeouts. The other uses only the broker's own client, and so shows how
// long the cluster itself was unavailable. Both forward the same messages. Every replica is a
// child process, and what a fault does to a replica of one team it also does to the other's.
//
// The files named partition_* test dropped packets, with key order, the inbox and the outbox.
// Those named everyday_* test slow handlers, restarts and deploys on single servers, MQTT included.
//
// The integration tier kills one NATS leader, and does not compare the teams' times. To run it all:
//
//	make chaos
package chaos
