// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"time"
)

// noCgo disables cgo for the bundled transports, as in a release build. Third-party
// transports may need cgo, so it is not set for them.
const noCgo = "CGO_ENABLED=0"

// goInstall builds pkg in workDir with the user's proxy, checksum and build settings.
func goInstall(workDir, pkg string, env ...string) fetcher {
	return func(ctx context.Context, dir string, progress io.Writer) error {
		_, _ = fmt.Fprintf(progress, "Building %s\n", filepath.Join(workDir, pkg))
		cmd := exec.CommandContext(ctx, "go", "install", "--", pkg)
		cmd.Dir, cmd.Stdout, cmd.Stderr = workDir, progress, progress
		cmd.Env = append(append(cmd.Environ(), env...), "GOBIN="+dir)
		cmd.WaitDelay = 10 * time.Second // a compiler can outlive a cancelled go command
		switch err := cmd.Run(); {
		case errors.Is(err, exec.ErrNotFound):
			return errors.New("the go command is not on PATH; install Go, or install the plugin from a binary or release archive")
		case err != nil:
			return fmt.Errorf("go install: %w; see its output above", err)
		}
		return nil
	}
}
