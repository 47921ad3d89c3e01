// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
)

const testPlugin = "github.com/longshore-go/longshore/internal/testkit/testplugin/longshore-transport-test"

func TestPluginGetsOnlyAllowedVariablesAndMissingOnesAreNamed(t *testing.T) {
	t.Parallel()
	plugin := programtest.Path(t, testPlugin)
	dir := t.TempDir()
	service, dump := filepath.Join(dir, "service.yaml"), filepath.Join(dir, "env")
	text := "endpoints: {e: {transport: test, path: " + plugin + ", env: [LONGSHORE_TEST_*]}}\n" +
		"subscriptions: [{from: e, name: a, exec: {command: [cat]}}]\n"
	filetest.Write(t, service, text)
	for _, mode := range []string{"environment", "refuses"} { // in both modes, the test plugin requests the CLOUD_* variables
		cmd := command(t, "pub", service, "e", "a", "x", "--env", "CLOUD_R*", "--env", "TYPO_*", "--env", "KEY=hunter2")
		cmd.Env = append(cmd.Environ(), control.EnvMode+"="+mode, control.EnvArg+"="+dump, "CLOUD_REGION=north", "CLOUD_SECRET=hunter2")
		r := finish(t, cmd)
		for text, want := range map[string]int{"CLOUD_SECRET": 1, "TYPO_*": 1, "has a value": 1, "CLOUD_REGION": 0, "hunter2": 0, ".go:": 0} {
			if got := strings.Count(r.err, text); got != want {
				t.Errorf("%s: got %q %d times, want %d, in %s", mode, text, got, want, r.err)
			}
		}
	}
	env, err := os.ReadFile(dump)
	if err != nil || !strings.Contains(string(env), "CLOUD_REGION=north") || strings.Contains(string(env), "hunter2") {
		t.Errorf("got %s, %v, want the region and no secret", env, err)
	}
}

func TestConformNamesMissingAndWithheldVariables(t *testing.T) {
	t.Parallel()
	plugin := programtest.Path(t, testPlugin)
	cmd := command(t, "conform", plugin, "--env", "LONGSHORE_TEST_*", "--env", "CLOUD_R*", "--env", "TYPO_*")
	cmd.Env = append(cmd.Environ(), control.EnvMode+"=refuses", "CLOUD_REGION=north", "CLOUD_SECRET=hunter2")
	r := finish(t, cmd)
	for text, want := range map[string]int{"CLOUD_SECRET": 1, "TYPO_*": 1, "CLOUD_REGION": 0, "hunter2": 0} {
		if got := strings.Count(r.err, text); got != want {
			t.Errorf("got %q %d times, want %d, in %s", text, got, want, r.err)
		}
	}
}
