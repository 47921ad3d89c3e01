// SPDX-License-Identifier: Apache-2.0

// Package stopsignal says which signals shut a service down, and how long it then has.
package stopsignal

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// All returns SIGINT, SIGTERM and, unless it is ignored as under nohup, SIGHUP.
func All() []os.Signal {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}

// IsHangup reports whether s means that the terminal has closed. That can follow another signal, so it must
// not abort a shutdown.
func IsHangup(s os.Signal) bool { return s == hangup }

// Timeout returns how long a shutdown can take after s before the system ends the process, or 0 for no limit.
func Timeout(s os.Signal) time.Duration {
	if IsHangup(s) {
		return hangupTimeout
	}
	return 0
}
