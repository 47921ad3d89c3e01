// SPDX-License-Identifier: Apache-2.0

//go:build !race

package process

// raceEnabled reports whether the tests, and therefore the test plugin, are built with the race detector.
const raceEnabled = false
