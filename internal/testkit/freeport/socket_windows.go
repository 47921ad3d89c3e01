// SPDX-License-Identifier: Apache-2.0

package freeport

import (
	"syscall"

	"golang.org/x/sys/windows"
)

type descriptor = syscall.Handle

func closeSocket(s descriptor) error { return syscall.Closesocket(s) }

func newSocket(kind int) (descriptor, error) {
	const winsock22 = 0x202
	if err := syscall.WSAStartup(winsock22, new(syscall.WSAData)); err != nil { // package net starts Winsock only when it needs it
		return 0, err
	}
	s, err := windows.WSASocket(windows.AF_INET, int32(kind), 0, nil, 0, windows.WSA_FLAG_NO_HANDLE_INHERIT)
	return descriptor(s), err
}
