// SPDX-License-Identifier: Apache-2.0

package workload

import "time"

// Backlogs configures the service of the memory benchmark.
type Backlogs struct {
	Transport string
	Plugin    string         // the transport's program
	Settings  map[string]any // endpoint settings
	Options   map[string]any // options of each subscription
	Topics    []string       // one topic for each subscription
	Journal   string
	Budget    int64 // the memory budget in bytes; 0 means none

	Messages     int           // the total number of messages in all topics
	Size         int           // payload size; a payload starts with its number as a big-endian uint64
	Work         time.Duration // duration of a handler call
	LocalRetries bool
	RetryAfter   time.Duration // if set, every handler call fails and asks for a retry after this delay
}
