// SPDX-License-Identifier: Apache-2.0

package install

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

const noCgo = "CGO_ENABLED=0"

// goInstall is a run of "go install", with the user's proxy, checksum and build settings. It passes
// -trimpath, so that the result does not depend on where the sources are.
type goInstall struct {
	workDir, pkg string
	env          []string
}

func (g goInstall) fetch(ctx context.Context, dir string, progress io.Writer) (none lockfile.Origin, _ error) {
	_, _ = fmt.Fprintf(progress, "Building %s\n", cmp.Or(g.workDir, g.pkg))
	cmd := exec.CommandContext(ctx, "go", "install", "-trimpath", "--", g.pkg)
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
	return goInstall{pkg: pkg, env: append(env, noCgo)}.fetch
}

// checkoutBuild is like reproducibleBuild, for the main package in a directory.
func checkoutBuild(dir string, env ...string) fetcher {
	return goInstall{workDir: dir, pkg: ".", env: append(env, noCgo)}.fetch
}

// FromCheckout reports whether a build of the named plugin is unpublished, but can be reproduced from its
// source directory. Builds from release archives cannot, because Go does not record their linker flags.
func FromCheckout(name string, o lockfile.Origin) bool {
	return !o.Remote() && goRelease.MatchString(o.Go) && (o.File == "" || strings.TrimSuffix(o.File, windowsSuffix) == handshake.FilePrefix+name)
}

// compileError matches compiler errors, which enabling cgo may fix. It does not match download errors.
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

// explainCheckoutMismatch is like explainMismatch, for a build from a checkout. For such a build, Go derives
// the version in source from the state of the git repository.
func explainCheckoutMismatch(source string, locked lockfile.Origin, built goBuild) string {
	switch {
	case built.source != source:
		return fmt.Sprintf("the checkout has %q instead of %q; use the same commit and tags, without changed or untracked files", built.source, source)
	case built.origin.Go != locked.Go || built.origin.Settings != locked.Settings:
		return explainMismatch(locked, built.origin)
	}
	return "the commit, Go version and settings agree, so one build probably had -ldflags or changed files; check go env GOFLAGS and git status"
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

// goBuild is the build information embedded in a Go executable. It is empty for any other file.
type goBuild struct {
	source   string // PACKAGE@VERSION
	platform string
	origin   lockfile.Origin // how to reproduce the build; empty if that is impossible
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
	b := goBuild{source: info.Path + "@" + info.Main.Version, platform: settings["GOOS"] + "/" + settings["GOARCH"]}
	b.platform = strings.Trim(b.platform, "/") // old versions of Go record no platform
	if settings["-trimpath"] != "true" || settings["CGO_ENABLED"] != "0" {
		return b
	}
	b.origin = lockfile.Origin{Go: info.GoVersion, Settings: strings.Join(others, " ")}
	published := info.Main.Sum != "" && !slices.ContainsFunc(info.Deps, func(m *debug.Module) bool { return m.Replace != nil })
	if published {
		b.origin.Package, b.origin.ModuleSum = b.source, info.Main.Sum
	}
	return b
}
