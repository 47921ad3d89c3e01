// SPDX-License-Identifier: Apache-2.0

package workload

import "time"

// Backlogs configures the service of the memory benchmark.
type Backlogs struct {
	Transport string
	Plugin    string         // the transport's program
	Settings  map[string]any // of the endpoint
	Options   map[string]any // of each subscription
	Topics    []string       // one for each subscription
	Journal   string
	Budget    int64 // in bytes; 0 sets none

	Messages     int           // in all topics together
	Size         int           // of a payload, which starts with its number as a big-endian uint64
	Work         time.Duration // of a handler call
	LocalRetries bool
	RetryAfter   time.Duration // if set, every call fails with this delay
}
