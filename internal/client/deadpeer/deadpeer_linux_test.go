// SPDX-License-Identifier: Apache-2.0

package deadpeer

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// dropPackets makes conn drop all incoming packets, by requiring a higher TTL than they have.
func dropPackets(t *testing.T, conn net.Conn) {
	t.Helper()
	socketOf(conn).Control(func(fd uintptr) {
		if err := unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255); err != nil {
			t.Error(err)
		}
	})
}

func TestUnacknowledgedDataEndsTheConnection(t *testing.T) {
	t.Parallel()
	client, server := connect(t, new(net.Dialer))
	limitRetransmission(socketOf(client), shortTimeout)
	dropPackets(t, server)
	if err := writeUntilError(client, time.Minute); !errors.Is(err, syscall.ETIMEDOUT) {
		t.Errorf("got %v, want the kernel's timeout", err)
	}
}
