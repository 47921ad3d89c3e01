// SPDX-License-Identifier: Apache-2.0

package sockpoll

import "golang.org/x/sys/unix"

const pollHungUp = unix.POLLHUP | unix.POLLERR
