// SPDX-License-Identifier: Apache-2.0

// Package rig has the fixtures that the tests in host/test share. A [Service] is a host with its log,
// and [Queues] is a transport whose responses a test can control. [Local], [Exchange], [Outage] and
// [Processes] each set up a service for one kind of test.
package rig

import (
	"runtime/debug"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// Main runs a package's tests without the user's plugins, and checks for leaked goroutines.
func Main(m *testing.M) {
	programtest.HideInstalled()
	leaktest.Main(m)
}

// RaceEnabled reports whether the race detector is on.
func RaceEnabled() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
