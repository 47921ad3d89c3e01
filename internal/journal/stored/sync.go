// SPDX-License-Identifier: Apache-2.0

package stored

import "github.com/longshore-go/longshore/host/localretry"

// NeedsSync reports whether a batch must survive a power failure; see [localretry.Store]. The function
// includesLast reports whether one of the given entries is the last with its order key.
func NeedsSync(b *localretry.Batch, includesLast func(ids []int64) (bool, error)) (bool, error) {
	switch {
	case len(b.Add)+len(b.Reschedule)+len(b.DeadLetters) > 0:
		return true, nil
	case len(b.Remove) == 0:
		return false, nil
	default:
		return includesLast(ParseIDs(b.Remove))
	}
}
