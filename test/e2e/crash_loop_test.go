// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
)

// The host gives up on a plugin that keeps crashing. Its error names the endpoint and
// quotes the plugin's last output.
func TestCrashLoopEndsTheHost(t *testing.T) {
	t.Parallel()
	b, dir := newMemoryBroker(t), t.TempDir()
	path, starts := filepath.Join(dir, "longshore-transport-memory"), filepath.Join(dir, "starts")
	writeScript(t, path, fmt.Sprintf(`echo x >> %[1]s
[ $(wc -l < %[1]s) -gt 1 ] || exec %[2]s
echo cannot reach the licence server >&2
exit 3`, starts, b.Path))
	s := newService(t, host.WithRestartBackoff(time.Millisecond, time.Millisecond), host.WithBreaker(5, time.Hour))
	s.record(s.Endpoint("mem", host.Plugin{Name: "memory", Path: path}, b.Settings).Subscription("orders"), alwaysAck)
	s.serve()
	b.must(b.client("mem").Kill())
	var lost *host.EndpointError
	if err := s.wait(); !errors.As(err, &lost) {
		t.Fatalf("got %v, want an *EndpointError", err)
	}
	if n := lineCount(starts); n != 5 {
		t.Errorf("%d starts, want 5", n)
	}
	for _, want := range []string{"endpoint mem", "cannot reach the licence server", "status 3"} {
		if !strings.Contains(lost.Error(), want) {
			t.Errorf("%v does not contain %q", lost, want)
		}
	}
}
