// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"testing"

	"github.com/longshore-go/longshore/host/localretry"
)

func listed(t *testing.T, a *Admin, f Filter) (got []string) {
	for after := ""; ; {
		page := must(a.List(t.Context(), f, after, 1))
		if len(page) == 0 {
			return got
		}
		equal(t, len(page), 1)
		after = page[0].ID
		got = append(got, after+" "+string(page[0].State))
	}
}

func TestAdminErrorsNameTheBadArgument(t *testing.T) {
	a := adminAt(t, openAt(t, tempPath(t)).db.path)
	_, err := a.Cancel(t.Context(), Filter{State: "late"})
	errorContains(t, err, `unknown state "late"`)
	_, err = a.List(t.Context(), Filter{}, "x", 1)
	errorContains(t, err, `after "x"`)
	_, err = a.List(t.Context(), Filter{}, "", 0)
	errorContains(t, err, "at least 1")
}

func TestAdminIgnoresTheClaimsOfAStoppedHost(t *testing.T) {
	ctx, j := t.Context(), openAt(t, tempPath(t))
	add(j, entry("a", 0))
	addLocal(j, "k", "k")
	claim(j, 0, 9)
	claimLocal(j, 9, 9)
	a := adminAt(t, j.db.path)
	equal(t, listed(t, a, Filter{}), []string{"1 publishing", "2 running", "3 running"})
	check(t, j.Close())
	equal(t, must(a.HostRunning()), false)
	equal(t, listed(t, a, Filter{}), []string{"1 waiting", "2 waiting", "3 held"})
	equal(t, must(a.LocalStats(ctx)), []localretry.Stats{{Endpoint: "a", Subscription: "s", Waiting: 2, Held: 1, HeldKeys: 1, NextDue: epoch}})
	equal(t, must(a.Cancel(ctx, Filter{})), Result{Changed: 3})
}
