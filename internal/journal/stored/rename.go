// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
)

// NotRenamed returns the error for a refused rename. It says "moved", like the command.
func NotRenamed(format string, args ...any) error {
	return Invalid("nothing was moved: "+format, args...)
}

// CheckRename checks the old and the new name of stored messages.
func CheckRename(from, to core.Destination) error {
	switch {
	case from.Endpoint == "" || to.Endpoint == "":
		return NotRenamed("an endpoint is missing: give the old and the new one")
	case (from.Name == "") != (to.Name == ""):
		return NotRenamed("only one side has a subscription: give both, or neither to move the whole endpoint")
	case from == to:
		return NotRenamed("the new name is the same as the old one: change one of them")
	}
	return nil
}

// CheckReplays refuses a rename while one of the running replays reads from the old name, or delivers
// to it. Its host keeps the old name in memory.
func CheckReplays(running []dlq.Replay, from core.Destination) error {
	matches := func(endpoint, subscription string) bool {
		return endpoint == from.Endpoint && (from.Name == "" || subscription == from.Name)
	}
	for i := range running {
		r := &running[i]
		if matches(r.Endpoint, r.Subscription) || matches(cmp.Or(r.ToEndpoint, r.Endpoint), cmp.Or(r.ToSubscription, r.Subscription)) {
			return NotRenamed("replay %s uses the old name: wait for it to end, or cancel it", r.ID)
		}
	}
	return nil
}
