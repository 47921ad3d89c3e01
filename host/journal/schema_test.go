// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
)

// version2 returns a copy of testdata/v2.db, which commit aa26e749 wrote. Never regenerate that file.
// It contains samples(), with the first one claimed, and its next entry ID is 5. It also contains dead letters
// 2 to 5 in two groups, one running replay and one cancelled replay.
func version2(t *testing.T) string {
	path := tempPath(t)
	check(t, os.WriteFile(path, must(os.ReadFile("testdata/v2.db")), 0o600))
	return path
}

// olderVersion returns the path of a journal in an earlier format. The journal contains the entries from
// samples(): one parked retry and two delayed publishes.
func olderVersion(t *testing.T, version int) string {
	if version == 1 {
		return version1(t)
	}
	path := version2(t)
	d := must(connect(path, readWrite))
	check(t, d.execScript(strings.Join(migrations[2:version], "")+fmt.Sprint("PRAGMA user_version = ", version)))
	check(t, d.close())
	return path
}

func TestVersion2MigratesWithEveryRow(t *testing.T) {
	ctx, path := t.Context(), version2(t)
	j := openAt(t, path)
	a := adminAt(t, path)
	equal(t, letterIDs(a, everything, Page{Limit: 9}), "2345")
	equal(t, groupSizes(a), []string{"2 late *", "2 full"})
	equal(t, progress(a, "1"), "running: 3 = 1 succeeded, 0 failed, 2 pending")
	equal(t, progress(a, "2"), "cancelled: 2 = 0 succeeded, 0 failed, 2 pending")
	equal(t, len(must(j.ReadReplay(ctx, "1", "", 9, 99))), 2)

	addLocal(j, "")
	equal(t, claimLocal(j, 9, 0), []string{"5"})
	equal(t, must(j.Stats(ctx)), []host.JournalStats{{Endpoint: "a", Scheduled: 2, Parked: 1, NextDue: epoch}})
	equal(t, must(j.Claim(ctx, host.JournalClaim{Endpoint: "a", Now: epoch, Messages: 9, Bytes: 1 << 20})), samples())
}

func TestAdminRefusesAnOlderFormatUntilItIsMigrated(t *testing.T) {
	for version := 1; version < schemaVersion; version++ {
		path := olderVersion(t, version)
		before := must(os.ReadFile(path))
		_, err := OpenAdmin(path)
		equal(t, err, ErrNeedsMigration)
		errorContains(t, err, path, fmt.Sprint("has format ", version), `"longshore journal migrate"`)
		equal(t, must(os.ReadFile(path)), before)

		from, to, err := Migrate(path)
		check(t, err)
		equal(t, []int{from, to}, []int{version, schemaVersion})
		equal(t, must(adminAt(t, path).Stats(t.Context())), []host.JournalStats{{Endpoint: "a", Scheduled: 2, Parked: 1, NextDue: epoch}})
	}
}

func TestMigrateLeavesTheFileOfARunningHostAlone(t *testing.T) {
	path := version2(t)
	olderHost := must(lockHost(path))
	_, _, err := Migrate(path)
	equal(t, err, ErrInUse)
	equal(t, must(inspectFile(path, 0)), 2)
	check(t, unlock(olderHost))

	openAt(t, path)
	from, to, err := Migrate(path)
	check(t, err)
	equal(t, []int{from, to}, []int{schemaVersion, schemaVersion})
}

func TestAdminDoesNotChangeAFileThatANewerHostHasMigrated(t *testing.T) {
	j := openAt(t, tempPath(t))
	add(j, entry("a", 0))
	a := adminAt(t, j.db.path)
	check(t, j.db.execScript("PRAGMA user_version = 99"))
	_, err := a.Cancel(t.Context(), Filter{})
	errorContains(t, err, "upgrade longshore")
}
