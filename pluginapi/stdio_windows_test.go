// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"os"
	"testing"
)

// onPipes runs test on both ends of a synchronous pipe, like one inherited from a shell. send writes to the
// pipe without using s.
func onPipes(t *testing.T, test func(t *testing.T, s *Stdio, send func(string) error)) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	s, err := NewStdio(r, w)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	test(t, s, func(text string) error {
		_, err := w.WriteString(text)
		return err
	})
}
