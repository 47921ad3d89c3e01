// SPDX-License-Identifier: Apache-2.0

package process

import (
	"os"
	"os/exec"
	"slices"
	"testing"
)

// This program's argv[0] names no transport, as under an emulator that replaces it.
func TestEnvironmentNamesALinkedTransportOnlyToTheChildItself(t *testing.T) {
	r := &procRunner{options: Options{Name: "mqtt", Linked: true}, dir: &runDir{}}
	if _, err := r.runnerFunc(nil, new(exec.Cmd), ""); err != nil || !slices.Contains(r.env, envLinked+"=mqtt") {
		t.Fatalf("got the environment %q, %v, want it to name the transport", r.env, err)
	}

	t.Setenv(envLinked, "mqtt")
	name, ok := RequestedTransport()
	if name != "mqtt" || !ok || CheckNotLinkedChild() == nil {
		t.Errorf("got %q, %t, want a child that serves mqtt and may run no service", name, ok)
	}
	BecomeLinked(name)
	if value, inherited := os.LookupEnv(envLinked); inherited {
		t.Errorf("the plugin's children would inherit %s=%s", envLinked, value)
	}
}
