// SPDX-License-Identifier: Apache-2.0

//go:build unix

package faulty_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/testkit/faulty"
	"github.com/longshore-go/longshore/internal/testkit/faulty/faultytest"
)

// subject returns a conformance subject for the plugin with the given defect.
func subject(t *testing.T, defect faulty.Defect) conform.Subject {
	t.Helper()
	set := map[string]any{"dir": conform.DirPlaceholder + "/queues", "stalled": "wall", "token": "keep-this-to-yourself"}
	s := conform.Subject{Path: faultytest.Binary(t, defect.Name), Settings: set, Stalled: "wall"}
	if defect.Hold > 0 {
		set["hold"] = defect.Hold.String()
	}
	if defect.NeedsRewind {
		set["requeue"] = "rewinds"
	}
	if defect.NeedsDisconnect || defect.Name == "" {
		file := filepath.Join(t.TempDir(), "disconnect_file")
		set["disconnect_file"] = file
		s.Disconnect = func(context.Context, conform.Place) error { return lengthen(file) }
	}
	return s
}

// lengthen appends a byte to a file.
func lengthen(path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	if _, err := f.WriteString("."); err != nil {
		return err
	}
	return f.Close()
}

// passes checks that a correct plugin passes the cases when it has the settings that the defect needs.
func passes(t *testing.T, defect faulty.Defect, cases ...string) {
	t.Helper()
	s := subject(t, defect)
	s.Late = time.Minute // a slow machine must not fail a case
	for _, r := range run(t, s, func() {}, cases...) {
		for _, f := range r.Faults {
			t.Errorf("%s: %s\n%s", r.Case, f, r.Log)
		}
	}
}

// TestHonest runs the whole suite on a plugin written from docs/internals/protocol.md alone.
func TestHonest(t *testing.T) {
	t.Parallel()
	passes(t, faulty.Defect{})
}

// Some defects need leases or rewinds. Those settings alone must not make a correct plugin fail.
func TestCorrectPluginPassesWithLeasesAndRewinds(t *testing.T) {
	t.Parallel()
	passes(t, faulty.Defect{Hold: 1500 * time.Millisecond}, "settle/extend", "unsettled/after-timeout")
	passes(t, faulty.Defect{Hold: 30 * time.Minute}, "settle/requeue", "honesty/max-hold")
	passes(t, faulty.Defect{NeedsRewind: true}, "settle/rewind", "settle/requeue", "settle/requeue-delayed", "settle/results-in-order", "settle/identity")
}

func TestVerdictThatArrivesAfterItsLeaseIsNoFault(t *testing.T) {
	t.Parallel()
	passes(t, faulty.Defect{Name: "late-verdict", Hold: time.Second}, "settle/ack", "settle/reject", "settle/random-order", "stop/verdicts-after")
}

func TestCaseIsNotProvedIfLateVerdictsLetEveryMessageReturn(t *testing.T) {
	t.Parallel()
	s := subject(t, faulty.Defect{Name: "late-verdicts", Hold: time.Second})
	if r := run(t, s, func() {}, "settle/reject")[0]; r.Status != conform.NotRun || !strings.Contains(r.Reason, "longer lease") {
		t.Errorf("got %v: %s %q, want a case that is not proved and advises a longer lease", r.Status, r.Reason, r.Faults)
	}
}

func TestCorrectVariantsPass(t *testing.T) {
	t.Parallel()
	for name, cases := range map[string][]string{
		"group": {
			"inspect/ceilings", "settle/cumulative", "settle/random-order", "settle/results-in-order", "settle/release",
			"unsettled/living", "unsettled/disconnect", "unsettled/void", "unsettled/after-cancel", "kill/plugin",
		},
		"group-voids":    {"unsettled/disconnect"},
		"header-map":     {"publish/headers-repeats", "publish/headers-many", "settle/requeue", "unsettled/after-close"},
		"delivery-limit": {"inspect/ceilings", "settle/requeue", "settle/delivery-limit"},
	} {
		t.Run(name, func(t *testing.T) { passes(t, faulty.Defect{Name: name, NeedsDisconnect: true}, cases...) })
	}
}

func TestHandoverAndOwnershipCasesPassWhereTheyApply(t *testing.T) {
	t.Parallel()
	s := subject(t, faulty.Defect{Name: "group-handover"})
	s.Late = time.Minute // a slow machine must not fail a case
	for _, r := range run(t, s, func() {}, "unsettled/living", "unsettled/handover", "unsettled/ownership") {
		if r.Status != conform.Passed {
			t.Errorf("%s is %v: %s%s\n%s", r.Case, r.Status, r.Reason, r.Faults, r.Log)
		}
	}
}

func TestPluginWithoutHandoverReportsTheRiskToKeyOrder(t *testing.T) {
	t.Parallel()
	for _, r := range run(t, subject(t, faulty.Defect{Name: "group"}), func() {}, "unsettled/handover", "unsettled/ownership") {
		if r.Status != conform.NotRun || !strings.Contains(r.Risk, "KeepOrder") {
			t.Errorf("%s is %v with the risk %q, want it unproved with a risk for KeepOrder", r.Case, r.Status, r.Risk)
		}
	}
}

func TestCreateGetsEveryName(t *testing.T) {
	t.Parallel()
	s := subject(t, faulty.Defect{})
	var mu sync.Mutex
	var got []string
	s.Subscription = "{case}"
	s.Create = func(_ context.Context, at conform.Place) error {
		mu.Lock()
		defer mu.Unlock()
		if name := runID.ReplaceAllString(at.Name, ""); !strings.HasPrefix(name, "probe") {
			got = append(got, name)
		}
		if at.Name == "wall" {
			return errors.New("no permission")
		}
		return nil
	}
	rs := run(t, s, func() {}, "settle/beside", "publish/stalled")
	slices.Sort(got)
	if want := []string{"preflight", "publish-stalled", "settle-beside", "settle-beside-beside", "wall"}; !slices.Equal(got, want) {
		t.Errorf("got names %q, want %q", got, want)
	}
	if rs[0].Status != conform.Passed || !strings.Contains(strings.Join(rs[1].Faults, ""), "could not create wall: no permission") {
		t.Errorf("got %v and %q, want a pass and the error from Create", rs[0].Status, rs[1].Faults)
	}
}

// runID matches the random part of a case's names.
var runID = regexp.MustCompile(`-[0-9a-f]{8}`)

func TestEachFaultyPluginFailsItsCase(t *testing.T) {
	t.Parallel()
	// Many defects show only as a timeout, so up to 20 runs overlap. To avoid overloading the machine,
	// each run starts after the previous run has finished inspecting its plugin.
	slots := make(chan struct{}, 20)
	var runs sync.WaitGroup
	for _, defect := range faulty.Defects() {
		slots <- struct{}{}
		next := make(chan struct{})
		prepared := sync.OnceFunc(func() { close(next) })
		runs.Go(func() {
			defer func() { <-slots }()
			defer prepared()
			t.Run(defect.Name, func(t *testing.T) {
				s := subject(t, defect)
				s.Wait, s.Late = 10*time.Second, 5*time.Second
				if defect.Name == "steals" || defect.Name == "shares-during-handover" {
					s.Quiet = 2 * time.Second // a second process must get its first delivery in this time
				}
				if r := run(t, s, prepared, defect.Case)[0]; r.Status != conform.Failed {
					t.Errorf("%s is %v for a plugin that %s", r.Case, r.Status, defect.Description)
				}
			})
		})
		<-next
	}
	runs.Wait()
}
