// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/otlp"
	"github.com/longshore-go/longshore/cmd/longshore/internal/service"
	"github.com/longshore-go/longshore/host"
)

// runCommand runs a service file.
func (a *App) runCommand() *cobra.Command {
	var (
		drain   time.Duration
		stayUp  bool
		invalid int
		server  *adminServer
	)
	cmd := &cobra.Command{
		Use:   "run FILE",
		Short: "Run a service file",
		Long: `Run the service described in a YAML file. Each subscription passes its messages
to a command or an HTTP server, forwards them, or both.

The service exits when all its subscriptions reach the end of their input. On
SIGINT or SIGTERM it stops reading and finishes in-flight messages. Waiting
retries stay in the journal, or are published first if there is none. A second
signal aborts it immediately.

A command reads the payload from standard input. Its environment includes
LONGSHORE_NAME, LONGSHORE_ATTEMPT, LONGSHORE_ENDPOINT, LONGSHORE_SUBSCRIPTION and
LONGSHORE_HEADER_<NAME> for each header. Exit with 0 to ack, 65 to drop or 70 to
dead-letter the message. Other statuses retry it.

` + exitStatuses,
		Example: "  producer | longshore run service.yaml | consumer",
		Args:    exactlyOne("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if drain < 0 {
				return &usageError{cmd.CommandPath(), fmt.Errorf("--drain-limit cannot be %v: use a positive duration, or 0 for no timeout", drain)}
			}
			if cmd.Flags().Changed("config-exit-status") && (invalid < 1 || invalid > maxOwnStatus) {
				return &usageError{cmd.CommandPath(), fmt.Errorf("--config-exit-status cannot be %d: use 1 to %d, such as 78", invalid, maxOwnStatus)}
			}
			opts := []host.Option{host.WithDrainLimit(drain)}
			if stayUp {
				opts = append(opts, host.StayUp())
			}
			err := a.run(cmd.Context(), args[0], opts, server)
			if invalid != 0 && needsEdit(err) {
				return &statusError{invalid, err}
			}
			return err
		},
	}
	durationFlag(cmd, &drain, "drain-limit", 0, "shutdown timeout for in-flight messages and waiting retries (0: none)")
	cmd.Flags().BoolVar(&stayUp, "stay-up", false, "keep running after all input has ended")
	cmd.Flags().IntVar(&invalid, "config-exit-status", 0, "exit with this `status` instead of 2 or 3 if the service file must be edited")
	server = a.adminFlags(cmd)
	return cmd
}

// run runs the service until it ends or is ended.
func (a *App) run(ctx context.Context, path string, opts []host.Option, server *adminServer) (err error) {
	log, err := a.logger(a.Err)
	if err != nil {
		return err
	}
	f, err := config.Load(path, a.Lookup)
	if err != nil {
		return err
	}
	if f.Journal != nil {
		j, closeJournal, openErr := openJournal(ctx, f.Journal, server, log)
		if openErr != nil {
			return &journalError{f, openErr}
		}
		defer func() { err = errors.Join(err, closeJournal()) }()
		opts = append(opts, host.WithJournal(j))
	}
	export := otlp.Start(ctx, log, thisBuild().Version)
	defer func() {
		if _, aborted := errors.AsType[*interruptedError](err); !aborted {
			export.Close(ctx)
		}
	}()
	if metrics := server.meter(export.Metrics); metrics != nil {
		opts = append(opts, host.WithMeter(metrics))
	}
	var resources service.Resources
	defer resources.Close()
	o := service.Options{Logger: log, Host: opts, Environ: withoutToken(a.Environ), Resources: &resources}
	if export.Tracer != nil {
		o.Tracer = export.Tracer
	}
	h, found := service.Build(f, o)
	if len(found) > 0 {
		return inForm(f, &host.StartError{Findings: found})
	}
	server.options.Reword = service.Tables
	return inForm(f, server.serve(h, log, func() error { return runUntilSignal(ctx, h) }))
}

func runUntilSignal(ctx context.Context, h *host.Host) error {
	err := host.RunUntilSignal(ctx, h)
	var again *host.SignalError
	if errors.As(err, &again) {
		return &interruptedError{again.Signal}
	}
	return err
}

// startError is a refused start, in the words of the service file.
type startError struct {
	file *config.File
	err  *host.StartError
}

// inForm puts a refused start into the words of the service file; all other
// errors stay as they are.
func inForm(f *config.File, err error) error {
	var refused *host.StartError
	if errors.As(err, &refused) && len(refused.Findings) > 0 {
		return &startError{file: f, err: refused}
	}
	return err
}

func (e *startError) Error() string {
	lines := config.FirstFew(e.file.Name(), e.err.Findings, func(fd host.Finding) string { return service.Describe(e.file, fd) })
	return "the service cannot start\n" + strings.Join(lines, "\n")
}

func (e *startError) Unwrap() error { return e.err }
