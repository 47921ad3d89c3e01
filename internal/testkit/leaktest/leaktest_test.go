// SPDX-License-Identifier: Apache-2.0

package leaktest

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { Main(m) }

// A goroutine that outlives goleak's short built-in wait is not a leak, as long as it exits before the timeout.
func TestFindLeaksWaitsForGoroutinesToExit(t *testing.T) {
	others := goleak.IgnoreCurrent()
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		<-end
	}()
	if err := goleak.Find(others); err == nil {
		t.Error("goleak did not find the running goroutine")
	}
	if err := findLeaks(0, others); err == nil {
		t.Error("findLeaks did not report the running goroutine")
	}
	go func() {
		_ = goleak.Find(others) // takes as long as the first check in findLeaks
		close(end)
	}()
	if err := findLeaks(exitTimeout, others); err != nil {
		t.Errorf("got %v, want no leak for a goroutine that exits in time", err)
	}
	<-ended
}
