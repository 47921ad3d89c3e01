// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"errors"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// publishDeadLetters lets a subscription start without a journal.
var publishDeadLetters = host.DeadLetterTo(rig.Dest("in", "dead"))

func isDone(p *host.Pending) bool {
	select {
	case <-p.Done():
		return true
	default:
		return false
	}
}

// failure returns the *PublishError that err wraps, or fails the test.
func failure(t *testing.T, err error) *host.PublishError {
	t.Helper()
	var e *host.PublishError
	if !errors.As(err, &e) {
		t.Fatalf("got %v, want a *PublishError", err)
	}
	return e
}

// faultCode returns the code of the fault that err wraps.
func faultCode(t *testing.T, err error) core.FaultCode {
	t.Helper()
	var f *core.Fault
	if !errors.As(err, &f) {
		t.Fatalf("got %v, want a fault", err)
	}
	return f.Code
}
