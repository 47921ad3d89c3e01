// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import "testing"

func TestStoredDeadLettersSatisfyPulsarsDeadLetterRequirement(t *testing.T) {
	file := journaled(t, `journal: {path: retries.db}
endpoints:
  in: {transport: pulsar, settings: {url: "pulsar://127.0.0.1:6650"}}
subscriptions:
  - {from: in, name: orders, options: {subscription: s, type: shared}, exec: {command: ["true"]}, max_attempts: 3, dead_letter: {store: true}}
`)
	expect(t, 0, "store as a dead letter, ack", "explain", file)
}
