// SPDX-License-Identifier: Apache-2.0

package freeport

import "syscall"

type descriptor = syscall.Handle

func closeSocket(s descriptor) error { return syscall.Closesocket(s) }
