// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"time"
)

// maxLoadFactor limits how far system load can extend a timeout.
const maxLoadFactor = 10

// scaleByLoad extends a short timeout in proportion to system load, so that a busy
// machine does not fail a correct plugin. If the load is unknown, the timeout is
// unchanged.
func scaleByLoad(timeout time.Duration) time.Duration {
	text, err := os.ReadFile("/proc/loadavg") // Linux only
	if err != nil {
		return timeout
	}
	return time.Duration(float64(timeout) * loadFactor(text, runtime.NumCPU()))
}

// loadFactor computes the timeout multiplier from /proc/loadavg. It uses the one-minute
// average or the current number of runnable tasks, whichever is higher.
func loadFactor(loadavg []byte, cpus int) float64 {
	fields := bytes.Fields(loadavg)
	if len(fields) < 4 {
		return 1
	}
	load, err := strconv.ParseFloat(string(fields[0]), 64)
	if err != nil {
		return 1
	}
	running, _, _ := bytes.Cut(fields[3], []byte("/"))
	if now, err := strconv.ParseFloat(string(running), 64); err == nil {
		load = max(load, now)
	}
	return min(1+load/float64(cpus), maxLoadFactor)
}
