// SPDX-License-Identifier: Apache-2.0

// Package paralleltest sets how many tests of a package run in parallel.
package paralleltest

import (
	"flag"
	"strconv"
)

// AtMost sets the parallel test limit regardless of the CPU count, for tests that
// mostly wait. Call it from TestMain. An explicit -test.parallel flag or an earlier
// call takes precedence.
func AtMost(tests int) {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(tests)) // cannot fail for an integer
	}
}
