// SPDX-License-Identifier: Apache-2.0

package config

import (
	"slices"
	"testing"
)

func TestCommandKeepsItsBackslashes(t *testing.T) {
	const text = `endpoints: {e: {transport: file}}
subscriptions:
  - from: e
    name: in
    exec: .\bin\worker.exe C:\data\ "\\server\a b\" \ ~/x
`
	f, err := Parse("service.yaml", []byte(text), func(name string) (string, bool) { return `C:\me`, name == "USERPROFILE" })
	if err != nil {
		t.Fatal(err)
	}
	want := []string{`.\bin\worker.exe`, `C:\data\`, `\\server\a b\`, `\`, `C:\me/x`}
	if got := f.Subscriptions[0].Exec.Command; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
