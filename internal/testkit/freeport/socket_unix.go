// SPDX-License-Identifier: Apache-2.0

//go:build unix

package freeport

import "syscall"

type descriptor = int

func closeSocket(s descriptor) error { return syscall.Close(s) }

func newSocket(kind int) (descriptor, error) {
	s, err := syscall.Socket(syscall.AF_INET, kind, 0)
	if err == nil {
		syscall.CloseOnExec(s)
	}
	return s, err
}
