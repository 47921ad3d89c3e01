// SPDX-License-Identifier: Apache-2.0

package sendqueue

import "golang.org/x/sys/unix"

// unackedBytes returns the number of written bytes that the peer has not received, or
// 0 if that is unknown.
func unackedBytes(fd int) int {
	n, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_NWRITE)
	if err != nil {
		return 0
	}
	return n
}
