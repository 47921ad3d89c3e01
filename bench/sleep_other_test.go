// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix && !linux

package bench

import "time"

// preciseSleeper returns time.Sleep, since kqueue does not round timeouts to milliseconds.
func preciseSleeper() (sleep func(time.Duration), release func()) { return time.Sleep, func() {} }
