// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"fmt"
	"io/fs"
	"math"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
)

// PageBytes bounds the memory of a page. With PageEntries it also bounds how long a change
// keeps the host from writing.
const (
	PageBytes   = 16 << 20
	PageEntries = 1000
)

// Hints for the error about an unknown ID.
const (
	HintEntry  = "it may have been retried or cancelled"
	HintOutbox = "it may have been published, parked or cancelled"
	HintLetter = "it may have been replayed or deleted"
	HintReplay = "use the ID of a replay"
)

// CheckPage checks the position and size of a page.
func CheckPage(after string, limit int) error {
	if limit < 1 {
		return fmt.Errorf("list %d entries: use a limit of at least 1", limit)
	}
	if after != "" && ParseID(after) == 0 {
		return fmt.Errorf("list entries after %q: use the ID of an entry", after)
	}
	return nil
}

// CheckReplay checks the options of a replay and fills in the defaults.
func CheckReplay(o *dlq.ReplayOptions) error {
	if o.Rate < 0 || math.IsNaN(o.Rate) || math.IsInf(o.Rate, 0) || o.Trial < 0 {
		return fmt.Errorf("request replay: %w: rate %v, trial %d: use positive numbers, or 0 for the defaults", fs.ErrInvalid, o.Rate, o.Trial)
	}
	if o.Trial == 0 {
		o.Trial = dlq.DefaultTrial
	}
	return nil
}

// ShowWaiting corrects a replay's fields about waiting letters. Those letters wait in a host's memory,
// so the stored values are out of date unless a live host is running the replay.
func ShowWaiting(r *dlq.Replay, live bool) {
	r.Waiting, r.Due = min(r.Waiting, r.Pending), r.Due.UTC()
	if r.Waiting == 0 || !live || r.State != dlq.ReplayRunning {
		r.Waiting, r.Due, r.Error = 0, time.Time{}, ""
	} else if left := r.Trial - r.Succeeded - r.Failed; !r.KeepGoing && left > 0 && r.Pending > left {
		r.Reason = fmt.Sprintf("the rest waits for the trial of %d: to start it now, cancel this replay and request one that keeps going", r.Trial)
	}
}

// First returns the result of a lookup by ID, or the error missing if the page is empty.
func First[T any](page []T, err, missing error) (first T, _ error) {
	if err != nil {
		return first, err
	}
	if len(page) == 0 {
		return first, missing
	}
	return page[0], nil
}
