// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/install"
	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/text/term"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

var errNoLock = errors.New("there is no " + lockfile.Name)

// lockFlags holds the flags of plugin lock.
type lockFlags struct {
	keep, downgrade bool
	add, checksums  []string
}

func (a *App) pluginLockCommand() *cobra.Command {
	var flags lockFlags
	cmd := &cobra.Command{
		Use:   "lock " + lockfile.Target,
		Short: "Pin a service's plugins in longshore.lock",
		Long: `Record the version, checksum, origin and capabilities of a service's plugins in
longshore.lock, next to the service file. The service then uses only those builds.
Commit the lock file, so that plugin sync can install them elsewhere. After an
upgrade, run this command again to move the service to the new version.

If the installed plugin is older than the locked one, the entry stays as it is.
To lock the older one, add --downgrade, or name it by its path or directory.

Builds are locked for each platform. --checksums adds all platforms of the
installed release: it reads every .tar.gz and .zip that the checksum file lists
from the same directory, with the same login and query, and verifies it.

For a Go service that uses host.WithLockFile, pass its plugin directory instead.

Locking needs no brokers or secrets. It warns if a plugin has lost a capability,
but does not compare numeric limits. A script's checksum does not cover the files
that it loads. Unused entries stay, because the service files in a directory share
one lock file.`,
		Example: `  longshore plugin lock service.yaml
  longshore plugin lock service.yaml --checksums https://example.com/v1.2.0/SHA256SUMS`,
		Args: cobra.MatchAll(exactlyOne("SERVICE_FILE"), func(*cobra.Command, []string) error {
			if flags.keep && flags.downgrade {
				return errors.New("--keep and --downgrade cannot be combined: use one of them")
			}
			return nil
		}),
		RunE: a.pluginAction(func(ctx context.Context, args []string, log *slog.Logger) error {
			target, err := a.loadLockTarget(args[0], log)
			if err != nil {
				return err
			}
			before, after, err := target.update(ctx, flags, a.Err)
			if err != nil {
				return target.wrapError(err)
			}
			_, err = fmt.Fprintf(a.Out, "Wrote %s\n%s", target.path, lockSummary(before, after))
			return err
		}),
	}
	cmd.Flags().BoolVar(&flags.keep, "keep", false, "keep the builds that are already locked, even if other versions are installed")
	cmd.Flags().StringArrayVar(&flags.add, "add", nil, "add another platform from the archive or executable at this `URL|FILE` (repeatable)")
	cmd.Flags().StringArrayVar(&flags.checksums, "checksums", nil, "add all platforms in the release's checksum file at this `URL|FILE` (repeatable)")
	cmd.Flags().BoolVar(&flags.downgrade, "downgrade", false, "lock the installed plugins even if they are older than the locked ones")
	return cmd
}

func (a *App) pluginVerifyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "verify " + lockfile.Target,
		Short: "Check a service's plugins against longshore.lock",
		Args:  exactlyOne("SERVICE_FILE"),
		RunE: a.pluginAction(func(ctx context.Context, args []string, log *slog.Logger) error {
			target, err := a.loadLockTarget(args[0], log)
			if err != nil {
				return err
			}
			if err := target.verify(ctx); err != nil {
				return err
			}
			_, err = fmt.Fprintln(a.Out, "All plugins match", target.path)
			return err
		}),
	}
}

// verifyPlugins checks a service against its lock file. Without one, the error wraps errNoLock.
func (*App) verifyPlugins(ctx context.Context, f *config.File, log *slog.Logger) error {
	return serviceLockTarget(f, log).verify(ctx)
}

// lockTarget is the set of plugins that a lock file covers.
type lockTarget struct {
	arg     string // the service file or directory, if known
	path    string // the lock file
	plugins []process.Options
}

func (a *App) loadLockTarget(arg string, log *slog.Logger) (lockTarget, error) {
	if entries, err := os.ReadDir(arg); err == nil {
		t := lockTarget{arg: arg, path: filepath.Join(arg, lockfile.Name)}
		for _, e := range entries {
			if name, _ := handshake.TransportName(e.Name()); e.Name() == handshake.FileName(name) && process.ValidName(name) && !e.IsDir() {
				t.plugins = append(t.plugins, process.Options{Name: name, Path: filepath.Join(arg, e.Name()), Logger: log})
			}
		}
		if len(t.plugins) == 0 {
			return t, &usageError{"longshore plugin lock", fmt.Errorf("directory %s has no plugins: give a service file instead", arg)}
		}
		return t, nil
	}
	f, err := config.LoadForPlugins(arg, a.Lookup)
	if err != nil {
		return lockTarget{}, err
	}
	return serviceLockTarget(f, log), nil
}

func serviceLockTarget(f *config.File, log *slog.Logger) lockTarget {
	t := lockTarget{arg: f.Name(), path: lockfile.Beside(f.Name())}
	for _, name := range slices.Sorted(maps.Keys(f.Endpoints)) {
		e := f.Endpoints[name]
		t.plugins = append(t.plugins, process.Options{Name: e.Transport, Path: e.Path, Checksum: e.Checksum, Env: e.Env, Endpoint: name, Logger: log})
	}
	return t
}

// update rewrites the lock file and returns its old and new entries.
func (t lockTarget) update(ctx context.Context, flags lockFlags, progress io.Writer) (before, after map[string]lockfile.Plugin, err error) {
	err = install.EditLock(ctx, t.path, process.DataDir(), progress, func(lock *lockfile.File) error {
		before, after = maps.Clone(lock.Plugins), lock.Plugins
		plugins := slices.DeleteFunc(slices.Clone(t.plugins), func(o process.Options) bool {
			return flags.keep && lock.Plugins[o.Name].Checksums[lockfile.Platform] != ""
		})
		locker := install.Locker{Versions: storedVersions(), Downgrade: flags.downgrade, Progress: progress}
		if err := locker.Lock(ctx, lock, plugins); err != nil {
			return err
		}
		for _, arg := range flags.checksums {
			if err := pluginResolver().AddRelease(ctx, lock, arg, progress); err != nil {
				return fmt.Errorf("--checksums: %w", err)
			}
		}
		for _, arg := range flags.add {
			if err := pluginResolver().AddPlatform(ctx, lock, arg, progress); err != nil {
				return fmt.Errorf("--add: %w", err)
			}
		}
		return t.checkPlatform(lock)
	})
	return before, after, err
}

// checkPlatform fails if the lock file has kept a newer version that cannot run on this machine.
func (t lockTarget) checkPlatform(lock *lockfile.File) error {
	for _, o := range t.plugins {
		if p := lock.Plugins[o.Name]; p.Checksums[lockfile.Platform] == "" {
			return fmt.Errorf("the locked %s %q has no build for %s; install that version, or use --checksums, --add or --downgrade",
				o.Name, p.Version, lockfile.Platform)
		}
	}
	return nil
}

func (t lockTarget) verify(ctx context.Context) error {
	if _, err := os.Lstat(t.path); errors.Is(err, fs.ErrNotExist) {
		return &pluginError{fmt.Errorf("%w; create it with: longshore plugin lock %s", errNoLock, term.ShellQuote(t.arg))}
	}
	lock, err := lockfile.Read(t.path)
	if err != nil {
		return t.wrapError(err)
	}
	for _, o := range t.plugins {
		o.Lock = lock
		_, describeErr := process.Describe(ctx, o)
		err = errors.Join(err, describeErr)
	}
	if err != nil {
		return t.wrapError(err)
	}
	return nil
}

// wrapError returns err as a *pluginError. It replaces the placeholder in a suggested
// command with the user's argument.
func (t lockTarget) wrapError(err error) error {
	if t.arg == "" {
		return &pluginError{errors.New(err.Error())}
	}
	return &pluginError{errors.New(strings.ReplaceAll(err.Error(), lockfile.Target, term.ShellQuote(t.arg)))}
}

// lockSummary lists the locked plugins. It warns about capabilities and platforms that
// an update removed from the lock file.
func lockSummary(before, after map[string]lockfile.Plugin) string {
	var b strings.Builder
	line := func(format string, args ...any) {
		b.WriteString(term.Escape(fmt.Sprintf(format, args...), pluginTextLimit) + "\n")
	}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		old, now := before[name], after[name]
		line("  %s %s for %s", name, now.Version, strings.Join(slices.Sorted(maps.Keys(now.Checksums)), ", "))
		if old.Version != "" && old.Version != now.Version {
			line("    Replaces version %s.", old.Version)
		}
		for _, platform := range slices.Sorted(maps.Keys(now.Checksums)) {
			switch origin := now.Origins[platform]; {
			case origin.Remote():
			case install.FromCheckout(name, origin):
				line("    The build for %s has no URL or published Go module. Elsewhere, build the same commit with %s, or use plugin sync --mirror.", platform, origin.Go)
			default:
				line("    The build for %s has no URL or reproducible Go module. Elsewhere, plugin sync needs --mirror.", platform)
			}
		}
		if lost := old.Lost(now.Capabilities); len(lost) > 0 {
			line("    Warning: lost capabilities: %s. Check the service with longshore explain.", strings.Join(lost, ", "))
		}
		for _, platform := range slices.Sorted(maps.Keys(old.Checksums)) {
			if now.Checksums[platform] == "" {
				line("    Warning: removed the old version's checksum for %s. Use --checksums or --add, or lock on that platform.", platform)
			}
		}
	}
	return b.String()
}
