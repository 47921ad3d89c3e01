// SPDX-License-Identifier: Apache-2.0

// Package chaos tests a service on clusters of NATS, Kafka, RabbitMQ, Pulsar and PostgreSQL while
// their nodes fail, and on single nodes while the network drops its packets. README.md describes
// the faults and the checks.
//
// Each cluster fault runs as one trial, with new topics and two teams of two replicas. One team is a
// longshore service with default timeouts. The other uses only the broker's native client, and so shows
// how long the cluster itself was unavailable. Both forward the same messages. Every replica is a
// child process, and replica faults are applied to both teams alike.
//
// The files named partition_* test dropped packets, with key order, the inbox and the outbox.
// Those named everyday_* test slow handlers, restarts and deploys on single servers, MQTT included.
//
// The integration tier kills one NATS leader, and does not compare the teams' times. To run it all:
//
//	make chaos
package chaos
