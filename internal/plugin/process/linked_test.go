// SPDX-License-Identifier: Apache-2.0

package process

import (
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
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

// linkedTransport is what the test binary serves when a host starts it as a plugin.
type linkedTransport struct {
	pluginapi.Transport
	name string
}

func (t linkedTransport) Describe() pluginapi.Spec {
	return pluginapi.Spec{Name: t.name, Version: "1", Ceilings: []core.Capabilities{{Ack: core.AckSingle, Unsettled: core.UnsettledOnDisconnect}}}
}

func TestLinkedTransportRunsInAChildOfTheHostsOwnProgram(t *testing.T) {
	p := start(t, Options{Name: "mine", Linked: true, Env: control.Env(), Logger: testLogger(t), StartTimeout: waittest.Timeout})
	if got := p.Description().GetName(); got != "mine" || p.PID() == os.Getpid() {
		t.Errorf("got the transport %q in process %d, want mine in a child", got, p.PID())
	}
}
