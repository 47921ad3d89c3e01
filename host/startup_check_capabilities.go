// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"

	"github.com/longshore-go/longshore/core"
)

// checkWithinDeclared returns an error if a subscription opened with capabilities that
// Inspect did not report. The startup checks and Explain rely on that report.
func (s *servedSubscription) checkWithinDeclared(started []core.Capabilities) []Finding {
	for i := range started {
		field := ""
		for j := range s.profiles {
			if f := started[i].Wider(s.profiles[j]); f == "" || field == "" {
				field = f
			}
			if field == "" {
				break
			}
		}
		if field == "" {
			continue
		}
		f := s.newFinding()
		f.Message = fmt.Sprintf("the transport opened it with wider capabilities than it declared: %s of profile %d", field, i)
		f.Fix = "this is a bug in the transport; report it to its author"
		return []Finding{f}
	}
	return nil
}
