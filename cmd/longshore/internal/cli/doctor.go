// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/service"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/app/doctor"
	"github.com/longshore-go/longshore/internal/text/term"
)

func (a *App) doctorCommand() *cobra.Command {
	var (
		output   string
		strict   bool
		accepted []string
		checked  doctor.Service
	)
	cmd := &cobra.Command{
		Use:   "doctor SERVICE_FILE",
		Short: "Check that a service can run here",
		Long: `Check a service file, its plugins and their lock file, its journal, directories,
broker connections and destinations. Run it as the service's user, in its working
directory.

It also names risks: known ways in which a configuration can lose messages or
multiply retries. A SQLite journal on overlayfs, tmpfs, NFS or SMB is one,
except with --offline. In CI, use --strict --offline.

Each risk ends with its name, such as shop/orders:forward. To keep a risk and
still pass --strict, give that name to --accept-risk. A name accepts one risk,
so further risks of that kind in a subscription are numbered. A name that
matches no risk is a warning.

It publishes and consumes nothing, so you can use it while the service is running.
The exit status is 2 if the file is invalid, and 3 if another check fails or
--strict finds a risk or a missing destination. Other warnings do not change the
exit status.

A ZeroMQ address in use, a missing peer, an HTTP handler's closed port and retries
of a renamed subscription are only warnings. Handlers behind a proxy are skipped.

JSON output has failed, risks and checks. Each check has a name, status, detail
and risk. A risk also has a risk_name, and accepted if you accepted it.`,
		Args: exactlyOne("SERVICE_FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkTimeout(checked.Timeout); err != nil {
				return &usageError{cmd.CommandPath(), err}
			}
			log, err := a.logger(a.Err)
			if err != nil {
				return err
			}
			if !cmd.Flags().Changed("log-level") {
				log = slog.New(slog.DiscardHandler) // logs would repeat the report
			}
			ctx, caught, release := catchSignals(cmd.Context(), log)
			defer release()
			checked.Log = log
			report, failure := a.diagnose(ctx, args[0], checked, strict, accepted)
			if ctx.Err() != nil {
				return &interruptedError{caught.lastSignal}
			}
			if output == "json" {
				return errors.Join(failure, term.WriteJSON(a.Out, report))
			}
			_, err = fmt.Fprint(a.Out, report.Text(a.Style))
			return errors.Join(failure, err)
		},
	}
	cmd.Flags().BoolVar(&strict, "strict", false, doctor.StrictHelp)
	cmd.Flags().StringArrayVar(&accepted, "accept-risk", nil, doctor.AcceptRiskHelp)
	cmd.Flags().BoolVar(&checked.Offline, "offline", false, doctor.OfflineHelp)
	durationFlag(cmd, &checked.Timeout, "timeout", doctor.DefaultTimeout, doctor.TimeoutHelp)
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

// diagnose checks the service file at path. s holds the flag values, and diagnose fills in the rest.
func (a *App) diagnose(ctx context.Context, path string, s doctor.Service, strict bool, accepted []string) (*doctor.Report, error) {
	report := &doctor.Report{}
	f, err := config.Load(path, a.Lookup)
	report.Add("service file", path, err)
	if err != nil {
		return report, &doctorError{err}
	}
	if err := a.verifyPlugins(ctx, f, s.Log); errors.Is(err, errNoLock) {
		report.Skip("lock file", err.Error())
	} else {
		report.Add("lock file", "the installed plugins match it", err)
	}
	for _, text := range f.Warnings() {
		report.Warn("service file", text)
	}
	s.Journal = f.Journal.Storage()
	s.Format = func(fd host.Finding) string { return service.FormatFinding(f, fd) }
	s.NewHost = func(opts ...host.Option) (*host.Host, []host.Finding) {
		return service.Build(f, service.Options{Logger: s.Log, Host: opts, Environ: a.Environ, Resources: new(service.Resources)})
	}
	report.CheckService(ctx, s)
	if !s.Offline {
		checkHTTPHandlers(ctx, report, f, s.Timeout)
	}
	report.Accept(accepted)
	return report, report.Err(strict)
}

// doctorError wraps the error type that longshore run would return, so that both
// commands exit with the same status.
type doctorError struct{ err error }

func (*doctorError) Error() string   { return "the service cannot start; fix the failed checks" }
func (e *doctorError) Unwrap() error { return e.err }
