// SPDX-License-Identifier: Apache-2.0

package settings

// SubscribeOptions are the options of one subscription. It needs Group or Temporary.
type SubscribeOptions struct {
	// Group is the consumer group.
	Group string `json:"group,omitempty" max:"255" doc:"The consumer group. Required unless the subscription is temporary."`
	// Start is where a new group starts: beginning, end or an RFC 3339 time. The default is
	// beginning, or end if the subscription is temporary. Kafka's own words, earliest and latest, mean
	// beginning and end.
	Start string `json:"start,omitempty" doc:"Where a new group starts: beginning (or earliest), end (or latest) or an RFC 3339 time. The default is beginning, or end if temporary."`
	// ReadCommitted skips aborted transactions and waits for open ones. It is on unless set to new(false).
	ReadCommitted *bool `json:"read_committed,omitempty" default:"true" doc:"Skips aborted transactions and waits for open ones."`
	// Temporary reads all partitions without joining a group, and commits nothing.
	Temporary bool `json:"temporary,omitempty" doc:"Reads all partitions without joining a group, and commits nothing."`
}
