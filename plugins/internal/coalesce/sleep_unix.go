// SPDX-License-Identifier: Apache-2.0

//go:build unix

package coalesce

import (
	"time"

	"golang.org/x/sys/unix"
)

// sleep may return early. time.Sleep would round up to a millisecond, in which a socket's buffer can fill.
func sleep(d time.Duration) {
	timeout := unix.NsecToTimeval(int64(d))
	_, _ = unix.Select(0, nil, nil, nil, &timeout) // fails only if a signal interrupts it
}
