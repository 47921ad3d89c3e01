// SPDX-License-Identifier: Apache-2.0

package client

import (
	"log/slog"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

func TestGoModNamesATestedLibrary(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", library).Output()
	if err != nil {
		t.Fatal(err)
	}
	if version := strings.TrimSpace(strings.TrimPrefix(string(out), library)); !slices.Contains(testedVersions, version) {
		t.Errorf("got %s %s, want one of %v; see testedVersions", library, version, testedVersions)
	}
}

func TestUntestedLibraryGetsAWarning(t *testing.T) {
	tested := testedVersions[0]
	build := func(version string, replace *debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Deps: []*debug.Module{{Path: "other", Version: tested}, {Path: library, Version: version, Replace: replace}}}
	}
	for name, tt := range map[string]struct {
		info *debug.BuildInfo
		want string // text that the warning must contain; "" if no warning is expected
	}{
		"tested":               {build(tested, nil), ""},
		"replaced by tested":   {build("v0.99.0", &debug.Module{Path: library, Version: tested}), ""},
		"newer":                {build("v0.99.0", nil), "linked=v0.99.0"},
		"replaced by newer":    {build(tested, &debug.Module{Path: library, Version: "v0.99.0"}), "linked=v0.99.0"},
		"fork":                 {build(tested, &debug.Module{Path: "example.com/fork", Version: tested}), "example.com/fork"},
		"directory":            {build(tested, &debug.Module{Path: "../client"}), "linked=../client"},
		"no build information": {nil, "linked=unknown"},
	} {
		var got strings.Builder
		checkVersion(slog.New(slog.NewTextHandler(&got, nil)), tt.info)
		if (got.Len() == 0) != (tt.want == "") || !strings.Contains(got.String(), tt.want) {
			t.Errorf("%s: got %q, want %q", name, &got, tt.want)
		}
	}
}
