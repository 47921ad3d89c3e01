// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
)

const noCgo = "CGO_ENABLED=0"

// goInstall is a run of "go install", with the user's proxy, checksum and build settings.
type goInstall struct {
	workDir, pkg string
	flags, env   []string
}

func (g goInstall) fetch(ctx context.Context, dir string, progress io.Writer) (none lockfile.Origin, _ error) {
	_, _ = fmt.Fprintf(progress, "Building %s\n", filepath.Join(g.workDir, g.pkg))
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"install"}, g.flags, []string{"--", g.pkg})...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = g.workDir, progress, progress
	cmd.Env = append(append(cmd.Environ(), g.env...), "GOBIN="+dir)
	cmd.WaitDelay = 10 * time.Second // a compiler can outlive a cancelled go command
	switch err := cmd.Run(); {
	case errors.Is(err, exec.ErrNotFound):
		return none, errors.New("the go command is not on PATH; install Go, or install the plugin from a binary or release archive")
	case err != nil:
		return none, fmt.Errorf("go install: %w; see its output above", err)
	}
	return none, nil
}

// reproducibleBuild builds PACKAGE@VERSION so that the result does not depend on the machine.
func reproducibleBuild(pkg string, env ...string) fetcher {
	return goInstall{pkg: pkg, flags: []string{"-trimpath"}, env: append(env, noCgo)}.fetch
}

// compileError matches the output of a build that may lack cgo, but not that of a failed download.
var compileError = regexp.MustCompile(`(?m)^# |build constraints exclude|cgo`)

// thirdPartyBuild is a reproducible build, unless the user asks for cgo or the package needs it.
func thirdPartyBuild(pkg string) fetcher {
	withCgo := goInstall{pkg: pkg}.fetch
	switch os.Getenv("CGO_ENABLED") {
	case "0":
		return reproducibleBuild(pkg)
	case "1":
		return withCgo
	}
	return func(ctx context.Context, dir string, progress io.Writer) (lockfile.Origin, error) {
		var output strings.Builder
		origin, err := reproducibleBuild(pkg)(ctx, dir, io.MultiWriter(progress, &output))
		if err == nil || !compileError.MatchString(output.String()) {
			return origin, err
		}
		_, _ = fmt.Fprintln(progress, "Trying again with cgo. Other machines cannot reproduce such a build.")
		return withCgo(ctx, dir, progress)
	}
}

var (
	exactPackage = regexp.MustCompile(`^\w[\w.~+/-]*@v\d+\.\d+\.\d+[\w.+-]*$`)
	// goRelease matches the start of a Go version. A vendor's suffix is not a toolchain name.
	goRelease = regexp.MustCompile(`^go1\.\d+(\.\d+|rc\d+)`)
)

// rebuild repeats the build that a lock file records.
func rebuild(o lockfile.Origin) (fetcher, error) {
	toolchain := goRelease.FindString(o.Go)
	if !exactPackage.MatchString(o.Package) || toolchain == "" {
		return nil, fmt.Errorf("want PACKAGE@VERSION and a Go release, got %q and %q", o.Package, o.Go)
	}
	return reproducibleBuild(o.Package, "GOTOOLCHAIN="+toolchain), nil
}

// explainMismatch names the likely reason why a new build differs from the locked one.
func explainMismatch(locked, built lockfile.Origin) string {
	switch {
	case built.ModuleSum != locked.ModuleSum:
		return fmt.Sprintf("the module's content has changed from %q to %q; check GOPROXY, and ask its author whether the tag was moved",
			locked.ModuleSum, built.ModuleSum)
	case built.Go != locked.Go:
		return fmt.Sprintf("it was built with %q instead of %q; use that toolchain", built.Go, locked.Go)
	case built.Settings != locked.Settings:
		return fmt.Sprintf("it has the settings %q instead of %q; correct GOFLAGS or the variable that differs", built.Settings, locked.Settings)
	}
	return "the module, Go version and settings agree, so one build probably had -ldflags, a patched Go, or another module's dependencies; " +
		"check go env GOFLAGS, or lock a build from: longshore plugin install " + locked.Package
}

// goBuild is what a Go executable records about itself. It is empty for any other file.
type goBuild struct {
	source   string // PACKAGE@VERSION
	platform string
	origin   lockfile.Origin // empty if the build cannot be reproduced
}

func readGoBuild(path string) goBuild {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return goBuild{}
	}
	settings := map[string]string{}
	var others []string
	for _, s := range info.Settings {
		switch s.Key {
		case "GOOS", "GOARCH", "CGO_ENABLED", "-trimpath", "-compiler":
			settings[s.Key] = s.Value
		default:
			others = append(others, s.Key+"="+s.Value)
		}
	}
	b := goBuild{source: info.Path + "@" + info.Main.Version, platform: filepath.Join(settings["GOOS"], settings["GOARCH"])}
	published := info.Main.Sum != "" && !slices.ContainsFunc(info.Deps, func(m *debug.Module) bool { return m.Replace != nil })
	if published && settings["-trimpath"] == "true" && settings["CGO_ENABLED"] == "0" {
		b.origin = lockfile.Origin{Package: b.source, Go: info.GoVersion, ModuleSum: info.Main.Sum, Settings: strings.Join(others, " ")}
	}
	return b
}
