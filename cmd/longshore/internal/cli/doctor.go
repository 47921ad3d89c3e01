// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/doctor"
	"github.com/longshore-go/longshore/cmd/longshore/internal/service"
	"github.com/longshore-go/longshore/host"
)

func (a *App) doctorCommand() *cobra.Command {
	var (
		output  string
		timeout time.Duration
	)
	cmd := &cobra.Command{
		Use:   "doctor SERVICE_FILE",
		Short: "Check that a service can run here",
		Long: `Check a service file, its plugins and their lock file, its journal, directories
and broker connections. Run it as the service's user, in its working directory.

It publishes and consumes nothing, so you can use it while the service is running.
The exit status is 2 if the file is invalid, and 3 if another check fails.
Warnings do not change the exit status.`,
		Args: exactlyOne("SERVICE_FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkTimeout(timeout); err != nil {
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
			report, failure := a.diagnose(ctx, args[0], timeout, log)
			if ctx.Err() != nil {
				return &interruptedError{caught.lastSignal}
			}
			if output == "json" {
				return errors.Join(failure, writeJSON(a.Out, report))
			}
			_, err = fmt.Fprint(a.Out, report.Text(a.Style))
			return errors.Join(failure, err)
		},
	}
	durationFlag(cmd, &timeout, "timeout", 10*time.Second, "timeout for each connection")
	outputFlag(cmd, &output, "text", "json")
	return cmd
}

func (a *App) diagnose(ctx context.Context, path string, timeout time.Duration, log *slog.Logger) (*doctor.Report, error) {
	report := &doctor.Report{}
	f, err := config.Load(path, a.Lookup)
	if report.Add("service file", path, err); err != nil {
		return report, &doctorError{err}
	}
	if err := a.verifyPlugins(ctx, f, log); errors.Is(err, errNoLock) {
		report.Skip("lock file", err.Error())
	} else {
		report.Add("lock file", "the installed plugins match it", err)
	}
	o := service.Options{Logger: log, Host: []host.Option{f.Journal.Storage().Unopened()}, Environ: a.Environ, Resources: new(service.Resources)}
	if report.CheckService(ctx, f, o, timeout); report.Failed > 0 {
		return report, &doctorError{&host.StartError{}}
	}
	return report, nil
}

// doctorError wraps the error type that longshore run would return, so that both
// commands exit with the same status.
type doctorError struct{ err error }

func (*doctorError) Error() string   { return "the service cannot start; fix the failed checks" }
func (e *doctorError) Unwrap() error { return e.err }
