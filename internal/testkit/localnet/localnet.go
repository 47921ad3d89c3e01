// SPDX-License-Identifier: Apache-2.0

// Package localnet connects a test to its helper processes. It uses Unix sockets, except on Windows, because
// Wine has none.
package localnet

import (
	"context"
	"net"
	"runtime"
)

// Listen listens on a Unix socket at path, or on a loopback port on Windows. Pass the listener's address to Dial.
func Listen(path string) (net.Listener, error) {
	if network() == "tcp" {
		return net.Listen("tcp", "127.0.0.1:0")
	}
	return net.Listen("unix", path)
}

// Dial connects to the address of a listener from Listen.
func Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network(), address)
}

func network() string {
	if runtime.GOOS == "windows" {
		return "tcp"
	}
	return "unix"
}
