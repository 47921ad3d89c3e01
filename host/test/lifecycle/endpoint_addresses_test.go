// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func expectAddresses(t *testing.T, when string, e *host.Endpoint, want ...string) {
	t.Helper()
	if d := cmp.Diff(want, e.Addresses()); d != "" {
		t.Errorf("%s (-want +got):\n%s", when, d)
	}
}

// Addresses returns a copy of the running plugin's addresses, and nothing while the plugin is down.
func TestAddressesOfAnEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		q := rig.NewQueues()
		q.Listens = func() []string {
			return []string{fmt.Sprintf("tcp://127.0.0.1:%d", 5000+runs.Add(1)), "ipc:///tmp/in"}
		}
		s := rig.NewService(t, host.WithRestartBackoff(10*time.Second, 10*time.Second))
		in, out := rig.Attach(s.Host, "in", q), rig.Attach(s.Host, "out", rig.NewQueues())
		host.Handle(in.Subscription("orders"), rig.Acks)
		host.Handle(out.Subscription("orders"), rig.Acks)
		expectAddresses(t, "before Run", in)
		s.Launch(t)
		synctest.Wait()
		expectAddresses(t, "when it serves", in, "tcp://127.0.0.1:5001", "ipc:///tmp/in")
		expectAddresses(t, "an endpoint that does not listen", out)
		in.Addresses()[0] = "mine"
		expectAddresses(t, "after a caller wrote into them", in, "tcp://127.0.0.1:5001", "ipc:///tmp/in")
		s.Crash("in")
		synctest.Wait()
		expectAddresses(t, "after a crash", in)
		time.Sleep(11 * time.Second)
		expectAddresses(t, "after the plugin restarted", in, "tcp://127.0.0.1:5002", "ipc:///tmp/in")
		if n := len(s.Log.Lines("endpoint is listening", "level=INFO", "endpoint=in", "tcp://127.0.0.1:500")); n != 2 {
			t.Errorf("got %d log lines with the address, want one for each plugin run", n)
		}
		if n := len(s.Log.Lines("endpoint is listening", "endpoint=out")); n != 0 {
			t.Errorf("got %d log lines for an endpoint that does not listen", n)
		}
		s.ShutDown(t)
		expectAddresses(t, "after shutdown", in)
	})
}

// Addresses are printed to terminals. The host drops those that have control characters, are too long or
// exceed the maximum count, and logs a warning.
func TestInvalidPluginAddressesAreDropped(t *testing.T) {
	h := &hostile{addresses: append([]string{"tcp://127.0.0.1:1", "\x1b]0;owned\a", strings.Repeat("a", 1025)}, slices.Repeat([]string{"b"}, 70)...)}
	s, e := h.attach(t)
	host.Handle(e.Subscription("q"), rig.Acks)
	s.Serve(t)
	expectAddresses(t, "the valid addresses", e, append([]string{"tcp://127.0.0.1:1"}, slices.Repeat([]string{"b"}, 63)...)...)
	if n := len(s.Log.Lines("level=WARN", "ignoring plugin addresses", "endpoint=evil", "addresses=9")); n != 1 {
		t.Errorf("got %d warnings about dropped addresses, want 1", n)
	}
	if strings.Contains(s.Log.String(), "owned") {
		t.Error("the log contains the address with control characters")
	}
}
