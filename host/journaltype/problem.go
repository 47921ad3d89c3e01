// SPDX-License-Identifier: Apache-2.0

package journaltype

import "time"

// Problem is one cause of trouble, described for the person on call. Its texts may change between
// releases, and only Error can quote a message.
type Problem struct {
	// Kind names the cause for programs, such as "journal", "broker" or "handlers_failing". Later
	// releases may add kinds.
	Kind string `json:"kind"`
	// Critical means that messages are lost or have stopped moving. Other problems are warnings.
	Critical bool      `json:"critical,omitempty"`
	Headline string    `json:"headline"` // such as "PostgreSQL is unreachable"
	Since    time.Time `json:"since"`
	Impact   string    `json:"impact"`          // which work the problem blocks
	Advice   string    `json:"advice"`          // what to do
	Error    string    `json:"error,omitempty"` // the latest error, up to 2 KiB
	// Endpoint, Subscription and Destination say where the problem is. Each is empty if the
	// problem is not limited to one.
	Endpoint     string `json:"endpoint,omitempty"`
	Subscription string `json:"subscription,omitempty"`
	Destination  string `json:"destination,omitempty"`
	// Messages names the part of the journal that holds the affected messages: "retries", "parked", "outbox",
	// "scheduled" or "dead_letters". It is empty if they are in the broker or in memory.
	Messages string `json:"messages,omitempty"`
	// MessageID is set if the problem is a single message that keeps failing. Impact then names it too.
	MessageID string `json:"message_id,omitempty"`
	// Replicas names the replicas that have the problem, as in host.Health.Replicas. It is empty if the
	// journal is not shared, or the problem belongs to the whole service.
	Replicas []string `json:"replicas,omitempty"`
}
