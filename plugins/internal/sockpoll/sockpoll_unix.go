// SPDX-License-Identifier: Apache-2.0

//go:build unix

package sockpoll

import (
	"errors"

	"golang.org/x/sys/unix"
)

const pollIn = unix.POLLIN

func poll(fd uintptr, events int16) (int16, error) {
	fds := [1]unix.PollFd{{Fd: int32(fd), Events: events}}
	for {
		if _, err := unix.Poll(fds[:], 0); !errors.Is(err, unix.EINTR) {
			return fds[0].Revents, err
		}
	}
}
