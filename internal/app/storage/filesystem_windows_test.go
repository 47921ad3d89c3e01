// SPDX-License-Identifier: Apache-2.0

package storage

import (
	"path/filepath"
	"testing"
)

func TestJournalOnALocalDriveIsNoRisk(t *testing.T) {
	if risk := FileSystemRisk(filepath.Join(t.TempDir(), "orders.db")); risk != "" {
		t.Errorf("got %q", risk)
	}
}
