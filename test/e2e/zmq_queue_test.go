// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// A queue shares its messages out, each to one of three services that
// dial it.
func TestQueueDistributesMessages(t *testing.T) {
	t.Parallel()
	const readers, least = 3, 600
	want := numbered(3000)
	p := newService(t)
	out := p.zmq("out", bound(settings.PatternQueue, anyPort))
	jobs := p.to(out, "jobs")
	p.serve()
	var runs []*tally
	for range readers {
		s := newService(t)
		runs = append(runs, s.notes(s.zmq("in", dialing(settings.PatternQueue, p.at(out))).Subscription("jobs"), acks, s.elsewhere()))
		s.serve()
	}
	warm := 0
	waittest.Until(t, "all readers are attached", func() bool {
		p.sends(t.Context(), jobs, fmt.Sprintf("warm%d", warm))
		warm++
		for _, r := range runs {
			if n, _ := r.total(); n == 0 {
				return false
			}
		}
		return true
	})
	p.sends(t.Context(), jobs, want...)
	waittest.Until(t, "all of them have run", func() bool {
		n := 0
		for _, r := range runs {
			one, _ := r.total()
			n += one
		}
		return n >= len(want)+warm
	})
	for _, m := range want {
		n := 0
		for _, r := range runs {
			n += r.runs(m)
		}
		if n != 1 {
			t.Errorf("%s ran %d times", m, n)
		}
	}
	for i, r := range runs {
		if n, _ := r.total(); n < least {
			t.Errorf("reader %d has %d", i, n)
		}
	}
}
