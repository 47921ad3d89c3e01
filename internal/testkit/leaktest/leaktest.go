// SPDX-License-Identifier: Apache-2.0

// Package leaktest fails a package whose tests leave goroutines behind.
package leaktest

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// exitTimeout is how long goroutines get to exit. goleak itself waits only half a
// second, which is too short on a busy machine.
const exitTimeout = time.Minute

// Main runs the tests in TestMain and exits.
func Main(m *testing.M) { os.Exit(Run(m)) }

// Run runs the tests, then the cleanups, and returns the exit code. The code is nonzero
// if a test failed or a goroutine leaked.
func Run(m *testing.M, cleanups ...func()) int {
	code := m.Run()
	for _, cleanup := range cleanups {
		cleanup()
	}
	if code != 0 {
		return code
	}
	if err := findLeaks(exitTimeout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// findLeaks checks for leaked goroutines until there are none or timeout has passed.
func findLeaks(timeout time.Duration, options ...goleak.Option) error {
	for until := time.Now().Add(timeout); ; {
		err := goleak.Find(options...)
		if err == nil || time.Now().After(until) {
			return err
		}
	}
}
