// SPDX-License-Identifier: Apache-2.0

package install

import (
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
)

func TestOnlyAKnownEarlierReleaseIsOlder(t *testing.T) {
	p := func(version, source string) lockfile.Plugin { return lockfile.Plugin{Version: version, Source: source} }
	for _, tt := range []struct {
		installed, locked lockfile.Plugin
		want              bool
	}{
		{p("0.9.0", ""), p("v0.10.0", ""), true},
		{p("1.0.0-rc.1", ""), p("1.0.0", ""), true},
		{p("0.10.0", "q@v1.0.0"), p("0.9.0", "q@v2.0.0"), false},
		{p("dev", ""), p("1.0.0", ""), false},
		{p("1.0.0", ""), p("", ""), false},
		{p("0.1.0", "q@v0.0.0-20260101000000-bbbbbbbbbbbb"), p("0.1.0", "q@v0.0.0-20260202000000-aaaaaaaaaaaa"), true},
		{p("0.1.0", "q@(devel)"), p("0.1.0", "q@v0.1.0"), false},
		{p("0.1.0", "fork@v0.1.0"), p("0.1.0", "q@v0.2.0"), false},
	} {
		if got := isOlder(tt.installed, tt.locked); got != tt.want {
			t.Errorf("isOlder(%+v, %+v) = %t, want %t", tt.installed, tt.locked, got, tt.want)
		}
	}
}
