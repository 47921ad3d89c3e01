// SPDX-License-Identifier: Apache-2.0

//go:build unix

package install

import (
	"os"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
)

// fakeGo replaces the go command with a script that prints its settings, and fails without cgo.
func fakeGo(t *testing.T) {
	dir := t.TempDir()
	check(t, os.WriteFile(dir+"/go", []byte("#!/bin/sh\necho \"# $GOTOOLCHAIN cgo=$CGO_ENABLED $*\"; [ \"$CGO_ENABLED\" != 0 ]\n"), 0o700))
	t.Setenv("PATH", dir)
	t.Setenv("CGO_ENABLED", "")
}

func TestRebuildUsesTheRecordedToolchain(t *testing.T) {
	fakeGo(t)
	fetch, err := rebuild(lockfile.Origin{Package: "example.com/q@v1.0.0", Go: "go1.26.1-X:nodwarf5", Settings: "-toolexec=false"})
	check(t, err)
	var got strings.Builder
	fetch(t.Context(), t.TempDir(), &got)
	if want := "go1.26.1 cgo=0 install -trimpath -- example.com/q@v1.0.0\n"; !strings.HasSuffix(got.String(), want) {
		t.Errorf("got %q, want %q", &got, want)
	}
}

func TestModuleThatNeedsCgoStillBuilds(t *testing.T) {
	fakeGo(t)
	var progress strings.Builder
	_, err := thirdPartyBuild("example.com/q@latest")(t.Context(), t.TempDir(), &progress)
	if err != nil || !strings.Contains(progress.String(), "cannot reproduce") {
		t.Errorf("got %v after %q, want a build with a warning", err, &progress)
	}
}
