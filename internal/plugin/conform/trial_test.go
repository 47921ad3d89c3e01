// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"
	"testing"
)

func TestFailuresShowEachFixOnce(t *testing.T) {
	c := &Case{Fix: "Ack less.", Run: func(t *Trial) {
		t.failf("Count credit.", "window exceeded")
		t.Errorf("message %d was lost", 1)
		t.Errorf("message %d was lost", 1)
		t.abortf("Count credit.", "window exceeded again")
	}}
	trial := newTrial(t.Context(), Subject{}, Options{}, "fix")
	trial.Info = &PluginInfo{}
	trial.run(c)
	want := []string{"window exceeded. Fix: Count credit.", "message 1 was lost. Fix: Ack less.", "window exceeded again"}
	if got := trial.result(c, 0).Faults; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
