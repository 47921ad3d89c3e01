// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// A plugin gets a short default list of variables, plus those named in its endpoint's env. It must not
// get the host's secrets, proxy variables, another plugin's variables or any setting.
func TestPluginGetsOnlyAllowedEnvironmentVariables(t *testing.T) {
	t.Parallel()
	b := newMemoryBroker(t)
	b.Publish("orders", memory.Text("one"))
	own, other := b.Settings, b.Settings
	own.Password, other.Password = core.NewSecret("setting-of-a"), core.NewSecret("setting-of-b")
	file := serviceFile(t, fmt.Sprintf(`
endpoints:
  a: {transport: memory, env: [TOKEN_A], settings: %s}
  b: {transport: memory, env: [TOKEN_B, NOT_SET], settings: %s}
journal: {path: $JOURNAL}
subscriptions:
  - {from: a, name: orders, forward: {to: b, name: done}}
`, inYAML(t, own), inYAML(t, other)))
	p := startProgram(t, file, nil, func(c *exec.Cmd) {
		c.Env = append(os.Environ(), "all_proxy=socks5://127.0.0.1:1", "HTTPS_PROXY=http://127.0.0.1:1",
			"SECRET=x-secret", "LANG=broken", "TOKEN_A=token-of-a", "TOKEN_B=token-of-b")
	})
	p.awaitReady()
	b.must(b.WaitPublished(b.ctx, "done", 1))
	for endpoint, pid := range p.plugins() {
		text := filetest.Text(t, fmt.Sprintf("/proc/%d/environ", pid))
		got := map[string]string{}
		for v := range strings.SplitSeq(text, "\x00") {
			name, value, _ := strings.Cut(v, "=")
			got[name] = value
		}
		for _, name := range []string{"SECRET", "all_proxy", "HTTPS_PROXY", "NOT_SET"} {
			if v, there := got[name]; there {
				t.Errorf("%s has %s=%s", endpoint, name, v)
			}
		}
		mine, others := "A", "B"
		if endpoint == "b" {
			mine, others = others, mine
		}
		if got["TOKEN_"+mine] != "token-of-"+strings.ToLower(mine) || got["TOKEN_"+others] != "" {
			t.Errorf("%s has TOKEN_A=%q and TOKEN_B=%q", endpoint, got["TOKEN_A"], got["TOKEN_B"])
		}
		if got["LANG"] != "broken" {
			t.Errorf("%s has LANG=%q", endpoint, got["LANG"])
		}
		for _, secret := range []string{"setting-of-", b.Address} {
			if strings.Contains(text, secret) {
				t.Errorf("%s has a setting in its environment", endpoint)
			}
		}
	}
	p.terminate()
	for _, secret := range []string{"setting-of-", "token-of-", "x-secret"} {
		if strings.Contains(p.log.String(), secret) {
			t.Errorf("the log shows %q", secret)
		}
	}
}

func TestPluginGetsAGoMemoryLimitFromTheBudget(t *testing.T) {
	t.Parallel()
	file := serviceFile(t, fmt.Sprintf(`
memory_budget: 200MB
endpoints:
  a: {transport: memory, settings: %s}
journal: {path: $JOURNAL}
subscriptions:
  - {from: a, name: orders, forward: {to: a, name: done}}
`, inYAML(t, newMemoryBroker(t).Settings)))
	p := startProgram(t, file, nil, func(c *exec.Cmd) { c.Env = append(os.Environ(), "GOMEMLIMIT=") })
	p.awaitReady()
	got, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", p.plugins()["a"]))
	if want := "GOMEMLIMIT=85000000\x00"; err != nil || !strings.Contains(string(got), want) {
		t.Errorf("got the environment %q, %v; want %q in it", got, err, want)
	}
	p.terminate()
}
