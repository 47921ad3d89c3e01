// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// buildTimeout limits a plugin build. It allows for downloads and a cold build cache on a slow machine.
const buildTimeout = 15 * time.Minute

// goBuildPath matches executables in the go command's work directory or build cache.
var goBuildPath = regexp.MustCompile(`/(go-build\d+/b\d+(/exe)?|[0-9a-f]{64}-d)/[^/]+$`)

// builtByGoCommand reports whether go run, go test or go tool built this program. Only
// such a program builds plugins from go.mod, because a deployed one must never build
// code from its working directory.
func builtByGoCommand() bool {
	path, err := os.Executable()
	return err == nil && goBuildPath.MatchString(filepath.ToSlash(path))
}

// findGoTool returns the package of a transport that the nearest go.mod lists as a
// tool, or "".
func findGoTool(name string) string {
	// In go.mod, only a tool directive has a package path without a version. Matching
	// that with a regexp avoids linking a go.mod parser into every service.
	directive := regexp.MustCompile(`(?m)^\s*(?:tool\s+)?(\w\S*/` + handshake.FilePrefix + name + `(?:/v\d+)?)\s*(?://.*)?$`)
	dir, err := os.Getwd()
	if err != nil {
		return ""
	}
	for {
		text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if m := directive.FindSubmatch(text); m != nil {
			return string(m[1])
		}
		if err == nil || dir == filepath.Dir(dir) {
			return ""
		}
		dir = filepath.Dir(dir)
	}
}

// buildTool returns the path of a tool in Go's build cache, and builds it if needed.
func (o Options) buildTool(ctx context.Context, pkg string) (string, error) {
	o.Logger.InfoContext(ctx, "building plugin from go.mod", "plugin", o.Name)
	ctx, cancel := context.WithTimeout(ctx, buildTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "go", "tool", "-n", pkg)
	cmd.Stderr, cmd.WaitDelay = &stderr, reapTimeout
	out, err := cmd.Output()
	if err != nil {
		failed := o.startError("", StageLocate, &startProblem{reason: fmt.Sprintf("build %s: %v", pkg, err), fix: "run go mod tidy, then check go build tool", err: err})
		failed.Output = truncateOutput(stderr.String())
		return "", failed
	}
	return strings.TrimSpace(string(out)), nil
}
