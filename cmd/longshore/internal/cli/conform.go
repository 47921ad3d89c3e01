// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/plugin/conform/reportfile"
	"github.com/longshore-go/longshore/internal/text/term"
)

const conformStatuses = `Exit status:
  0    no case failed
  1    internal error, or the output or a report cannot be written
  2    invalid arguments or settings file
  7    at least one case failed
  8    PATH is missing, not executable or not a plugin
  9    the plugin rejected the settings, subscription or destination
  10   the plugin could not connect
  130  interrupted by SIGINT (143: SIGTERM)

Reports are written only for statuses 0 and 7.`

func (a *App) conformCommand() *cobra.Command {
	var f conformFlags
	cmd := &cobra.Command{
		Use:   "conform PATH",
		Short: "Run the conformance suite against a transport plugin",
		Long: `Start the plugin at PATH and test each capability that it declares. Every test
case uses its own processes, topic names and messages.

--settings takes a YAML or JSON file with an endpoint's settings. In settings,
options and names, {case} expands to a unique word and {dir} to an empty
directory for each case. Quote them in YAML: "{dir}/queue.db".

If the plugin cannot receive the messages it publishes, use --inject to send
messages to the subscription and --collect to read published messages. Both
commands run without a shell, with LONGSHORE_CONFORM_NAME, LONGSHORE_CONFORM_DIR
and LONGSHORE_CONFORM_SETTINGS set. The --inject command reads one line per
message from standard input and exits with 0 once all are sent. The --collect
command prints {"ready":true}, then one line per message until SIGTERM. Both use
this format:

  {"headers":[["name","base64"]],"payload":"base64"}

If the plugin uses standard input and output, these commands get the other end
as file descriptor 3.

If topics or queues must exist before they are used, --create runs before each
case, once for each name, with the same variables. It must also exit with 0 if
the name exists. Turn automatic creation off to test a missing destination.

With --broker, cases put their own proxy in front of the broker to cause outages.
--refuse runs once, with the same variables. It should limit the destination, or
each of its messages, to 2 KiB, so that the broker refuses part of a batch.

--deny and --fill get the same variables, and the last argument "on" or "off".
While --deny is on, the broker must deny publishes and reads of that name. While
--fill is on, it must refuse publishes for lack of room. Both must keep stored
messages. They may affect the whole broker, because their cases run alone.

A case fails if it has not ended after ten times --wait.

A case that could not run is listed as "not proved", with what a user of the
plugin risks. Its status in JSON is "not run".

` + conformStatuses,
		Example: `  longshore conform ./longshore-transport-mine --settings mine.yaml --card mine.md
  longshore conform ./longshore-transport-mine --inject './put.py -v' --collect ./get.py --run '^credit/'`,
		Args: func(cmd *cobra.Command, args []string) error {
			if f.list {
				return noArgs(cmd, args)
			}
			return exactlyOne("PATH")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			only, err := f.caseFilter()
			if err != nil {
				return &usageError{cmd.CommandPath(), err}
			}
			if f.list {
				return a.listCases(only, f.output)
			}
			run, err := f.newSuiteRun(args[0], a.Lookup)
			var argErr *argumentError
			if errors.As(err, &argErr) {
				return &usageError{cmd.CommandPath(), err}
			}
			if err != nil {
				return err
			}
			run.options.Only = only
			return a.conform(cmd, run)
		},
	}
	f.register(cmd)
	return cmd
}

// conformHostCommand returns the hidden command that runs the test host. The suite
// starts it and kills it to simulate a host crash.
func conformHostCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "conform-host",
		Hidden: true,
		Args:   noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return conform.HostMain(cmd.Context(), os.Stdin, os.Stdout)
		},
	}
}

// suiteRun is the configuration of one run of the conformance suite.
type suiteRun struct {
	subject                       conform.Subject
	options                       conform.Options
	settings, subscriptionOptions *config.Settings // from --settings and --options; nil if not given
	reportPaths                   []string
	stable                        bool
	output                        string
}

func (a *App) conform(cmd *cobra.Command, run *suiteRun) error {
	log, err := a.quietLogger(cmd)
	if err != nil {
		return err
	}
	if cmd.Flags().Changed("log-level") {
		run.options.Logger = log
	}
	run.options.Warn = func(message, fix string) { log.Warn(message, "code", fate.LogCheck.String(), "fix", fix) }
	ctx, caught, release := catchSignals(cmd.Context(), log)
	defer release()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	printer := &progressPrinter{to: a.Out, style: a.Style, width: caseIDWidth()}
	if run.output != "text" {
		printer = a.stderrProgress()
	}
	run.options.Progress = func(r conform.Result) {
		if printer.printResult(&r) != nil && len(run.reportPaths) == 0 {
			stop() // nobody can see the results: stdout failed and there is no report file
		}
	}
	report, err := a.runSuite(ctx, run, caught)
	if printer.err != nil && (report == nil || len(run.reportPaths) == 0) {
		return fmt.Errorf("write output: %w", printer.err)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return &interruptedError{caught.lastSignal}
	case err != nil:
		return run.rewordError(err)
	}
	return a.writeReports(report, run, printer)
}

// runSuite runs the suite until it ends, or until a second signal.
func (a *App) runSuite(ctx context.Context, run *suiteRun, caught *signalCatcher) (*conform.Report, error) {
	// These are locals, not named results, because after a second signal the goroutine
	// may write them when runSuite has already returned.
	var report *conform.Report
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		report, err = conform.Run(ctx, run.subject, run.options)
	}()
	select {
	case <-done:
		return report, err
	case <-caught.abort: // the plugins exit when they detect that this process has died
		return nil, context.Canceled
	}
}

// writeReports writes the report files and the final output. It returns a
// *casesFailedError if any case failed.
func (a *App) writeReports(report *conform.Report, run *suiteRun, printer *progressPrinter) error {
	c := reportfile.From(report)
	if run.stable {
		c = c.Stable()
	}
	for _, path := range run.reportPaths {
		if err := c.Write(path); err != nil {
			return err
		}
	}
	var err error
	switch run.output {
	case "json":
		err = term.WriteJSON(a.Out, c)
	case "markdown":
		_, err = a.Out.Write(c.Markdown())
	default:
		if err = printer.err; err == nil {
			_, err = fmt.Fprintf(a.Out, "%s\n", c.Run)
		}
	}
	if err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	failed := &casesFailedError{plugin: report.Plugin.Name}
	for i := range report.Results {
		if report.Results[i].Status == conform.Failed {
			failed.cases = append(failed.cases, report.Results[i].Case)
		}
	}
	if len(failed.cases) > 0 {
		return failed
	}
	return nil
}
