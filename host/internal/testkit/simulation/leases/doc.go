// SPDX-License-Identifier: Apache-2.0

// Package leases has only tests. They run replicas of a real host under testing/synctest. Each
// reads through package driver from one broker that leases keys, like PostgreSQL or an SQS FIFO queue.
//
// Some tests follow a script. TestSimulation draws lost acks, failed extensions, outages, pauses and
// restarts from a seed, and checks that every key ends on its newest message.
package leases
