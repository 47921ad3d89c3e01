// SPDX-License-Identifier: Apache-2.0

//go:build unix

package syserr

import "syscall"

func equivalents(syscall.Errno) []syscall.Errno { return nil }
