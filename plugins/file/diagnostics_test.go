// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// A new file and a new group are each logged once, because the path or the name may be misspelt.
func TestNewFileAndNewGroupAreLogged(t *testing.T) {
	path := newPath(t)
	b := open(t, settings.Settings{Path: path}, readerUsage("orders"))
	b.put("orders", "a", "b")
	closeSub(b.t, b.subscribe("orders", billing))
	closeSub(b.t, b.subscribe("orders", billing))
	closeSub(b.t, b.subscribe("orders", settings.Subscription{Group: "biling", Start: settings.Sequence(2)}))
	b.end()
	for text, want := range map[string]int{
		`msg="created stream file" path=` + path: 1,
		`msg="starting new group" group=billing subscription=orders begins_at=beginning position=` + path + filepath.FromSlash(`.groups/billing`):   1,
		`msg="starting new group" group=biling subscription=orders begins_at="sequence 2" position=` + path + filepath.FromSlash(`.groups/biling/`): 1,
	} {
		if got := strings.Count(b.log.String(), text); got != want {
			t.Errorf("%q was logged %d times, want %d:\n%s", text, got, want, b.log)
		}
	}
	b = open(t, settings.Settings{Path: path}, pluginapi.Usage{})
	b.put("orders", "c")
	b.end()
	if strings.Contains(b.log.String(), "created stream file") {
		t.Errorf("an existing file was logged as created:\n%s", b.log)
	}
}

// A service cannot write dead letters or retry copies to a file that another process writes.
// The error suggests a fix for each kind of publish.
func TestLockConflictSuggestsAFixForEachPurpose(t *testing.T) {
	synctest.Test(t, lockConflictSuggestsAFix)
}

func lockConflictSuggestsAFix(t *testing.T) {
	path := newPath(t)
	w := open(t, settings.Settings{Path: path}, writerUsage("orders"))
	defer w.end()
	for name, tt := range map[string]struct {
		purpose pluginapi.Purpose
		want    string
	}{
		"a dead letter":          {pluginapi.PurposeDeadLetter, "another path with DeadLetterTo"},
		"copies":                 {pluginapi.PurposeRetry, "a group retries without writing copies"},
		"an application message": {pluginapi.PurposeApplication, "let one endpoint write the path"},
	} {
		u := readerUsage("orders")
		u.Destinations = []pluginapi.Target{{Name: "orders", Purpose: tt.purpose}}
		_, err := connect(t, settings.Settings{Path: path}, u)
		f := asFault(err)
		if f == nil || f.Code != core.FaultConflict || len(f.Diagnostics) != 1 || !strings.Contains(f.Diagnostics[0].Fix, tt.want) {
			t.Errorf("%s: connected with %+v, want %q", name, err, tt.want)
		}
	}
}
