// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
)

func TestDoctorNotesThatCopiesMultiply(t *testing.T) {
	t.Chdir(t.TempDir())
	for retry, noted := range map[string]bool{"": true, ", retry: local": false} {
		out := expect(t, 0, "", "doctor", service(t, `
endpoints:
  a: {transport: file, settings: {path: a.ss}}
subscriptions:
  - {from: a, name: orders, exec: {command: [cat]}, max_attempts: 3`+retry+`}
`))
		if got := strings.Contains(out, "They multiply if several services fail one message; use retry: local"); got != noted {
			t.Errorf("with %q: got a note %t, want %t:\n%s", retry, got, noted, out)
		}
	}
}
