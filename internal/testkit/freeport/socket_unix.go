// SPDX-License-Identifier: Apache-2.0

//go:build unix

package freeport

import "syscall"

type descriptor = int

func closeSocket(s descriptor) error { return syscall.Close(s) }
