// SPDX-License-Identifier: Apache-2.0

//go:build unix

package peering

import "golang.org/x/sys/unix"

// resetDiscardsInput is false, because bytes that arrived before a TCP reset can still be read.
const resetDiscardsInput = false

func peekFD(fd int, buf []byte) (int, error) {
	n, _, err := unix.Recvfrom(fd, buf, unix.MSG_PEEK|unix.MSG_DONTWAIT)
	return n, err
}
