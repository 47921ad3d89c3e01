// SPDX-License-Identifier: Apache-2.0

//go:build unix

package stopsignal

import "syscall"

const (
	hangup        = syscall.SIGHUP
	hangupTimeout = 0
)
