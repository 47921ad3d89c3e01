// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
)

// Each row of testdata/rows.tsv is tested against BuildPlan or Check, unless it is excluded with a reason.
func TestDecisionsFollowTheSettlementTable(t *testing.T) {
	counts := map[string]int{}
	seen := map[string]bool{}
	all, err := outcometable.Read(filepath.Join("testdata", "rows.tsv"))
	if err != nil {
		t.Fatal(err)
	}
	others := outcometable.ExcludedRows()
	for _, r := range all {
		seen[r.ID] = true
		reason, other := others[r.ID]
		check := checkRows[r.ID]
		name := r.Outcome + " on " + r.Source + " with " + r.Declaration
		switch {
		case other:
			counts["other"]++
			if check != nil {
				t.Errorf("%s is listed twice", r.ID)
			}
			t.Logf("%s is excluded: %s", r.ID, reason)
		case check != nil:
			counts["check"]++
			t.Run(name, check)
		default:
			counts["plan"]++
			t.Run(name, func(t *testing.T) { testPlanRow(t, r) })
		}
	}
	for id := range others {
		if !seen[id] {
			t.Errorf("%s is excluded, but is not in rows.tsv", id)
		}
	}
	for id := range checkRows {
		if !seen[id] {
			t.Errorf("%s is in checkRows, but not in rows.tsv", id)
		}
	}
	t.Logf("%d rows: %d plans, %d findings, %d listed as neither", len(seen), counts["plan"], counts["check"], counts["other"])
}

func testPlanRow(t *testing.T, r outcometable.Row) {
	trials, err := r.Trials()
	if err != nil {
		t.Fatal(err)
	}
	if len(trials) == 0 {
		t.Fatal("the row has no test cases")
	}
	if half := partialCheckRows[r.ID]; half != nil {
		t.Run("start", half)
	}
	for _, x := range trials {
		t.Run(x.Name, func(t *testing.T) {
			if over := strings.Contains(r.Outcome, "delivered") || strings.HasPrefix(x.Want, "NORUN; WARN(L-CAP"); fate.Admit(&x.Policy, &x.Case) == over {
				t.Errorf("Admit lets the handler run: %t, want %t", over, !over)
			}
			var plan fate.Plan
			fate.BuildPlan(&x.Policy, &x.Case, &plan)
			results := x.Results()
			i := 0
			path := plan.Path(func(fate.Step) fate.Result {
				res := fate.ResultDone
				if i < len(results) {
					res = results[i]
				}
				i++
				return res
			}, nil)
			if d := cmp.Diff(x.Want, path.Text(x.Names)); d != "" {
				t.Errorf("%s %q on %q, outcome %q: plan differs (-want +got):\n%s", r.ID, r.Declaration, r.Source, r.Outcome, d)
			}
		})
	}
}
