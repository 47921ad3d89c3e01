// SPDX-License-Identifier: Apache-2.0

package settings

// SubscribeOptions are the options of one subscription. It needs Group or Temporary.
type SubscribeOptions struct {
	// Group is the consumer group.
	Group string `json:"group,omitempty" max:"255" doc:"The consumer group. Required unless the subscription is temporary."`
	// Start is where a new group starts: beginning, end or an RFC 3339 time. The default is
	// beginning, or end if the subscription is temporary. Kafka's own words, earliest and latest,
	// mean beginning and end.
	//
	// If a partition has no leader when a new group starts at the end, it later starts at the first
	// record stamped less than a minute before that startup.
	Start string `json:"start,omitempty" doc:"Where a new group starts: beginning (or earliest), end (or latest) or an RFC 3339 time. The default is beginning, or end if temporary."`
	// StartUncommitted applies Start to the partitions for which an existing group has no commit. By
	// default they are read from their beginning, because they may have been added while the service
	// was down.
	StartUncommitted bool `json:"start_uncommitted,omitempty" doc:"Applies start to the partitions for which an existing group has no commit. By default they are read from their beginning."`
	// ReadCommitted skips aborted transactions and waits for open ones. It is on unless set to new(false).
	ReadCommitted *bool `json:"read_committed,omitempty" default:"true" doc:"Skips aborted transactions and waits for open ones."`
	// Temporary reads all partitions without joining a group, and commits nothing.
	Temporary bool `json:"temporary,omitempty" doc:"Reads all partitions without joining a group, and commits nothing."`
}
