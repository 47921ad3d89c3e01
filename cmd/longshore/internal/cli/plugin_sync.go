// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/install"
	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

func (a *App) pluginSyncCommand() *cobra.Command {
	var dir, mirror string
	cmd := &cobra.Command{
		Use:   "sync [" + lockfile.Target + "|FILE.lock]",
		Short: "Install the plugins that longshore.lock names",
		Long: `Install every plugin in a service's longshore.lock, by default the one in the
current directory. No plugin is started, and only files with the locked checksums
are kept. The lock file, other versions and unlocked services stay as they are.

A build that is already on this machine is copied. Any other is downloaded, or
built from its Go module with the recorded Go version, which go may download.
A bundled plugin that was locked from a checkout is built from the checkout in
which longshore was built. Both need the same commit, without changed files.
With --mirror, it comes from the executables and archives in that
directory or below it, and the network is not used.

If a plugin cannot be fetched, none is installed, and the exit status is 3. If
you give a service file, an entry that it does not use causes only a warning.
Delete an entry from the lock file once no service uses it.`,
		Example: "  longshore plugin sync service.yaml\n  longshore plugin sync --mirror /mnt/plugins --dir image/bin",
		Args: func(cmd *cobra.Command, args []string) error {
			// Refuse an empty value, so that an unset shell variable cannot select the network or another directory.
			for _, name := range []string{"dir", "mirror"} {
				if flag := cmd.Flag(name); flag.Changed && flag.Value.String() == "" {
					return &usageError{cmd.CommandPath(), fmt.Errorf("--%s is empty", name)}
				}
			}
			if len(args) == 0 {
				return nil
			}
			return exactlyOne("SERVICE_FILE")(cmd, args)
		},
		RunE: a.pluginAction(func(ctx context.Context, args []string, log *slog.Logger) error {
			target, err := a.loadSyncTarget(args, log)
			if err != nil {
				return err
			}
			builds, err := target.sync(ctx, dir, mirror, a.Err)
			if err != nil {
				return target.wrapError(err)
			}
			return a.printSynced(builds, target)
		}),
	}
	cmd.Flags().StringVar(&dir, "dir", "", "write the executables into this `DIR`, as for a container image")
	cmd.Flags().StringVar(&mirror, "mirror", "", "read from this `DIR` instead of the plugins' origins")
	return cmd
}

// loadSyncTarget is like loadLockTarget, but the plugins need not be installed. It sets lockTarget.arg only
// if args names a service file. Otherwise errors that suggest "plugin lock" show a placeholder argument.
func (a *App) loadSyncTarget(args []string, log *slog.Logger) (lockTarget, error) {
	if len(args) == 0 {
		return lockTarget{path: lockfile.Name}, nil
	}
	if info, err := os.Stat(args[0]); err == nil && info.IsDir() {
		return lockTarget{path: filepath.Join(args[0], lockfile.Name)}, nil
	}
	if filepath.Ext(args[0]) == ".lock" {
		return lockTarget{path: args[0]}, nil
	}
	return a.loadLockTarget(args[0], log)
}

// sync installs the locked builds into dir, or into the user's plugin directory if that is empty.
func (t lockTarget) sync(ctx context.Context, dir, mirror string, progress io.Writer) ([]install.Synced, error) {
	lock, err := lockfile.Read(t.path)
	if err != nil {
		return nil, err
	}
	s := install.Sync{Lock: lock, Client: http.DefaultClient, Mirror: mirror, Checkout: pluginResolver().Checkout, Progress: progress}
	for name := range lock.Plugins {
		s.Nearby = append(s.Nearby, filepath.Join(filepath.Dir(t.path), handshake.FileName(name)))
		if len(t.plugins) > 0 && !slices.ContainsFunc(t.plugins, func(o process.Options) bool { return o.Name == name }) {
			s.Optional = append(s.Optional, name)
		}
	}
	for _, o := range t.plugins {
		if _, ok := lock.Plugins[o.Name]; !ok {
			return nil, fmt.Errorf("plugin %q is not in the lock file; install it, then run: %s", o.Name, lockfile.Command)
		}
		s.Nearby = append(s.Nearby, configuredPath(o))
	}
	if dir != "" {
		return s.IntoDir(ctx, dir)
	}
	store, err := install.Open(ctx, process.DataDir(), progress)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	return s.IntoStore(ctx, store)
}

// configuredPath returns the file that an endpoint's path names, or "". The path may leave out .exe.
func configuredPath(o process.Options) string {
	if o.Path == "" {
		return ""
	}
	return strings.TrimSuffix(o.Path, handshake.ExeSuffix()) + handshake.ExeSuffix()
}

func (a *App) printSynced(builds []install.Synced, target lockTarget) error {
	for _, b := range builds {
		state := "Up to date:"
		if b.Fetched {
			state = "Installed"
		}
		if _, err := fmt.Fprintln(a.Out, state, a.Style.Bold(b.Name), versionOf(b.Build)); err != nil {
			return err
		}
		for _, o := range target.plugins {
			if o.Name == b.Name && o.Path != "" && !sameContent(configuredPath(o), b.Path) {
				_, _ = fmt.Fprintf(a.Err, "Warning: endpoint %q has the path %q, which is not this build. Remove the path, or pass its directory as --dir.\n", o.Endpoint, o.Path)
			}
		}
	}
	return nil
}
