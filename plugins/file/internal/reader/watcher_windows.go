// SPDX-License-Identifier: Apache-2.0

package reader

import "time"

// Windows may not report a write until it reaches the disk or the writer closes the file. The watcher
// therefore polls even with notifications, and often enough for an idle stream.
const (
	notifiesOfEveryWrite = false
	maxPoll              = 64 * time.Millisecond
)
