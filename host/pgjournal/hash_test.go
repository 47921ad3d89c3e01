// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"encoding/hex"
	"testing"
)

// Rows in existing databases are looked up by these hashes, so the hashes must stay the same.
func TestHashesNeverChange(t *testing.T) {
	const want = "182ca14ddc703c8a6f64b8b5627655599683e153056bda89d46ea82708e92c4c"
	if got := hex.EncodeToString(digest("shop", "a")); got != want || hash("shop", "a") != 0x182ca14ddc703c8a>>1 {
		t.Errorf("got %s and %x, want %s", got, hash("shop", "a"), want)
	}
}
