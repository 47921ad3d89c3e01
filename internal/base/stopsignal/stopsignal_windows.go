// SPDX-License-Identifier: Apache-2.0

package stopsignal

import (
	"syscall"
	"time"
)

const (
	// Go reports a closing console, a logoff and a system shutdown as SIGTERM.
	hangup = syscall.SIGTERM
	// Windows ends the process after five seconds. Closing the plugins and the journal needs the rest.
	hangupTimeout = 3 * time.Second
)
