// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"path/filepath"
	"testing"
)

func TestJournalOnALocalDriveIsNoRisk(t *testing.T) {
	var r Report
	r.checkFileSystem(filepath.Join(t.TempDir(), "orders.db"))
	if len(r.Checks) > 0 {
		t.Errorf("got %v", r.Checks)
	}
}
