// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/install"
	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/text/term"
)

// pluginTextLimit is the number of characters at which printed text from plugins and
// lock files is truncated.
const pluginTextLimit = 400

func (a *App) pluginInstallCommand() *cobra.Command {
	var checksum string
	cmd := &cobra.Command{
		Use:   "install NAME|MODULE[@VERSION]|PATH|URL",
		Short: "Install a transport plugin",
		Long: `Install a plugin into $XDG_DATA_HOME/longshore/plugins (default
~/.local/share/longshore/plugins, or %LOCALAPPDATA%\longshore\plugins on Windows).
A failure leaves the installed version intact. Locked services keep their versions.
To install those, use plugin sync.

  NAME    ` + process.BundledNames + `
          (at longshore's version, or add @VERSION)
  MODULE  a Go main package, built with -trimpath and without cgo, so that plugin
          sync can reproduce it. cgo is used if the package does not compile
          without it, or if you set CGO_ENABLED=1.
  PATH    an executable, a Go source directory, or a .tar.gz or .zip archive
  URL     an executable or archive over HTTPS; needs --sha256

A plugin is native code that runs with your user's rights. Installing starts it
once to check it, so install only plugins that you trust.

A bundled plugin is copied from beside longshore, or else built from the checkout
in which longshore was built. Go cannot install a module with replace directives
by version, so clone it and give the directory.

From an archive, every executable named longshore-transport-* is installed, and
links are ignored. Files and unpacked archives are limited to 512 MiB. A download
fails after 30 minutes, or after a minute without data.`,
		Example: "  longshore plugin install mqtt\n  longshore plugin install example.com/longshore-transport-redis@v1.2.0",
		Args:    exactlyOne("SOURCE"),
	}
	cmd.RunE = a.storeAction(func(ctx context.Context, store *install.Store, arg string) error {
		// An empty --sha256, as from an unset shell variable, must not skip the check.
		if checksum == "" && cmd.Flags().Changed("sha256") {
			return &usageError{cmd.CommandPath(), errors.New("--sha256 is empty")}
		}
		from, err := pluginResolver().Resolve(arg, checksum)
		if err != nil {
			return &usageError{cmd.CommandPath(), err}
		}
		return a.install(ctx, store, from, "")
	})
	cmd.Flags().StringVar(&checksum, "sha256", "", "expected SHA-256 of the file or download, in hexadecimal")
	return cmd
}

func (a *App) pluginUpgradeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "upgrade NAME",
		Short: "Reinstall a plugin from its source",
		Long: `Reinstall a plugin from its source. A plugin installed by NAME is upgraded to
longshore's own version. One installed as a Go package or NAME@VERSION is upgraded
to the latest version. One installed from a path is read from there again.

A locked service keeps its version until you run plugin lock and restart it.`,
		Args: exactlyOne("NAME"),
		RunE: a.storeAction(func(ctx context.Context, store *install.Store, name string) error {
			origin, err := store.UpgradeSource(name)
			if err != nil {
				return &pluginError{fmt.Errorf("upgrade %q: %w", name, err)}
			}
			from, err := pluginResolver().Resolve(origin, "")
			if err != nil {
				return &pluginError{fmt.Errorf("upgrade %q: %w; run longshore plugin install with a new source", name, err)}
			}
			return a.install(ctx, store, from, name)
		}),
	}
}

// storeAction wraps the body of a command that changes the user's plugin directory. It
// holds the directory's lock while the command runs.
func (a *App) storeAction(run func(context.Context, *install.Store, string) error) func(*cobra.Command, []string) error {
	return a.pluginAction(func(ctx context.Context, args []string, _ *slog.Logger) error {
		store, err := install.Open(ctx, process.DataDir(), a.Err)
		if err != nil {
			return &pluginError{err}
		}
		defer store.Close()
		return run(ctx, store, args[0])
	})
}

func (a *App) install(ctx context.Context, store *install.Store, from install.Source, onlyTransport string) error {
	plugins, err := store.Install(ctx, from, onlyTransport, a.Err)
	for _, p := range plugins {
		d := p.Description
		if _, err := fmt.Fprintf(a.Out, "Installed %s %s as %s\n  Capabilities: %s\n", a.Style.Bold(d.GetName()),
			term.Escape(d.GetVersion(), pluginTextLimit), p.Path, strings.Join(lockfile.Capabilities(d), ", ")); err != nil {
			return err
		}
		if used, err := process.Locate(d.GetName(), ""); err == nil && !sameContent(used, p.Path) {
			_, _ = fmt.Fprintf(a.Err, "Warning: %s is found first. Delete it to use the installed plugin.\n", used)
		}
	}
	if err != nil {
		return &pluginError{fmt.Errorf("install failed: %w", err)}
	}
	return nil
}

func sameContent(a, b string) bool {
	sumA, errA := process.Checksum(a)
	sumB, errB := process.Checksum(b)
	return errA == nil && errB == nil && sumA == sumB
}

// pluginResolver returns a resolver configured with this program's directory, checkout and
// version, so that it installs bundled transports of the same version.
func pluginResolver() install.Resolver {
	info, ok := debug.ReadBuildInfo()
	r := install.Resolver{Client: http.DefaultClient, Release: releaseVersionOf(info, ok)}
	if path, err := os.Executable(); err == nil {
		r.ExecutableDir = filepath.Dir(path)
	}
	// A main module without a checksum was built from a local checkout, not downloaded.
	if _, file, _, known := runtime.Caller(0); known && ok && info.Main.Sum == "" {
		r.Checkout = filepath.Join(filepath.Dir(file), "../../../..")
	}
	return r
}
