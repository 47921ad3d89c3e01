// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"strings"
	"testing"
)

func TestFailoverWarningSaysThatOrderNeedsASynchronousStandby(t *testing.T) {
	for name, r := range map[string]replication{
		"no names":      {synchronousCommit: "on"},
		"local commits": {synchronousNames: "db2", synchronousCommit: "local"},
		"only a backup": {synchronousNames: "pg_receivewal", synchronousCommit: "on"},
	} {
		r.receivers, r.standbys = []string{"db2", "pg_receivewal"}, []string{"db2"}
		if got := r.warning(); !strings.Contains(got, "key order needs a synchronous standby") {
			t.Errorf("%s: got %q, want it to mention key order", name, got)
		}
	}
}
