// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"strings"
	"testing"
)

// Reports and the --run flag rely on the form of case ids.
func TestCasesAreUniqueAndComplete(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range Cases() {
		area, name, _ := strings.Cut(c.ID, "/")
		if area == "" || name == "" || strings.ToLower(c.ID) != c.ID {
			t.Errorf("got id %q, want area/name in lower case", c.ID)
		}
		if seen[c.ID] {
			t.Errorf("duplicate id %s", c.ID)
		}
		seen[c.ID] = true
		if c.risk() == "" {
			t.Errorf("%s does not say what a user risks if it is not proved", c.ID)
		}
		if c.Section == "" || !strings.HasSuffix(c.Claim, ".") || !strings.HasSuffix(c.Fix, ".") || c.Run == nil {
			t.Errorf("%s needs a section, a claim and a fix that are sentences, and a Run function", c.ID)
		}
	}
}
