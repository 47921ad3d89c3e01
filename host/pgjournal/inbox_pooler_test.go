// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"strings"
	"testing"
)

func TestShortageBehindAPoolerNamesBothPossibleCauses(t *testing.T) {
	p := &inboxPool{slots: make(chan struct{}, 16), limit: 12}
	p.pooler.present.Store(true)
	for _, err := range []error{p.shortage(), errEvicted} {
		for _, cause := range []string{"pooler ran out", "database stalled"} {
			if !strings.Contains(err.Error(), cause) {
				t.Errorf("got %q, want it to mention %q", err, cause)
			}
		}
	}
}
