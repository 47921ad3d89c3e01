// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func TestDamagedNamedMessageIsListedAndThenParked(t *testing.T) {
	ctx, j := t.Context(), openAt(t, tempPath(t))
	m := &stored.Outgoing{Copy: host.Copy{To: core.Destination{Endpoint: "a"}}, Due: epoch}
	must(j.Schedule().Write(ctx, []schedule.Change{{Name: "damaged", Message: m}, {Name: "intact", Message: m}}))
	check(t, j.db.execScript("UPDATE scheduled SET message = x'' WHERE rowid = 1"))
	a := adminAt(t, j.db.path)
	e := must(a.Get(ctx, "name:damaged"))
	equal(t, []any{e.State, e.Name, e.Copy.To.Endpoint, e.Err}, []any{StateScheduled, "damaged", "a", stored.ErrDamaged})

	equal(t, len(must(j.Schedule().Claim(ctx, host.JournalClaim{Endpoint: "a", Now: epoch, Lease: time.Minute, Messages: 9, Bytes: 99}))), 1)
	equal(t, listed(t, a, Filter{}), []string{"1 parked"})
	equal(t, must(a.Stats(ctx)), []host.JournalStats{{Endpoint: "a", Scheduled: 1, Parked: 1, NextDue: epoch.Add(time.Minute)}})
}
