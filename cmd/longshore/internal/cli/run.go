// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/service"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/app/otlp"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/base/memlimit"
)

func (a *App) runCommand() *cobra.Command {
	var (
		drain        time.Duration
		stayUp       bool
		configStatus int
		server       *serve.Admin
	)
	cmd := &cobra.Command{
		Use:   "run FILE",
		Short: "Run a service file",
		Long: `Run the service described in a YAML file. Each subscription passes its messages
to a handler, forwards them, or both. There are three kinds of handler:

  command  exec: {command: [jq, .id]} starts a process for each message.
  worker   exec: {command: [./worker], persistent: true} keeps the process
           running. It reads and writes one line of JSON per message.
  HTTP     http: {url: URL} posts each message. A 2xx response acks it.

With types, each type of message has its own handler; see docs/reference/service-file.md.

A command reads the payload from standard input. Its environment includes
LONGSHORE_NAME, LONGSHORE_ATTEMPT, LONGSHORE_ENDPOINT, LONGSHORE_SUBSCRIPTION and
LONGSHORE_HEADER_<NAME> for each header. Exit with 0 to ack, or with 65 or 70 to
dead-letter the message. Other statuses retry it. See docs/reference/handlers.md for the
worker protocol and the outcomes of HTTP statuses.

With a journal, a failed message gets ten attempts and then becomes a stored dead
letter. Without one, a subscription needs dead_letter, a dead-letter queue at
its broker, or lossy: true. Standard input needs none of these: each line gets
one attempt, and a line that fails stops the run with status 6.

The service exits when all its subscriptions reach the end of their input. On
SIGINT or SIGTERM it stops reading and finishes in-flight messages. Waiting
retries stay in the journal. Without a journal, they are published before the
exit. A second signal aborts the service immediately.

Use --config-exit-status (1 to 125) to tell a supervisor that restarting will not
help. A missing file, secret or variable, or a journal that cannot be opened,
keeps its usual status.

` + exitStatusHelp,
		Example: "  producer | longshore run service.yaml | consumer",
		Args:    exactlyOne("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if drain < 0 {
				return &usageError{cmd.CommandPath(), fmt.Errorf("--drain-limit cannot be %v: use a positive duration, or 0 for no timeout", drain)}
			}
			if cmd.Flags().Changed("config-exit-status") && (configStatus < 1 || configStatus > maxCustomStatus) {
				return &usageError{cmd.CommandPath(), fmt.Errorf("--config-exit-status cannot be %d: use 1 to %d, such as 78", configStatus, maxCustomStatus)}
			}
			if server.Address == "" && len(server.Hosts) > 0 {
				return &usageError{cmd.CommandPath(), errors.New("--admin-host needs --admin")}
			}
			for _, name := range []string{"admin-redact", "admin-proxy", "admin-user-header"} {
				if server.Address == "" && cmd.Flags().Changed(name) {
					return &usageError{cmd.CommandPath(), fmt.Errorf("--%s needs --admin", name)}
				}
			}
			var opts []host.Option
			if cmd.Flags().Changed("drain-limit") { // even 0 overrides the default
				opts = append(opts, host.WithDrainLimit(drain))
			}
			if stayUp {
				opts = append(opts, host.StayUp())
			}
			err := rewordServeError(cmd, a.run(cmd.Context(), args[0], opts, *server))
			if configStatus != 0 && needsServiceFileEdit(err) {
				return &statusError{configStatus, err}
			}
			return err
		},
	}
	durationFlag(cmd, &drain, "drain-limit", 0, "shutdown timeout for in-flight messages and waiting retries, or 0 for none (default: 20s with a journal, otherwise none)")
	cmd.Flags().BoolVar(&stayUp, "stay-up", false, "keep running after all input has ended")
	cmd.Flags().IntVar(&configStatus, "config-exit-status", 0, "exit with this `status` instead of 2 or 3 if the service file must be edited")
	server = a.addAdminFlags(cmd)
	serve.AddPrivacyFlags(cmd.Flags(), &server.Options)
	completeList(cmd, "admin-redact", "payloads", "headers", "errors")
	return cmd
}

// run runs the service until its input ends, it fails, or a signal stops it.
func (a *App) run(ctx context.Context, path string, opts []host.Option, server serve.Admin) error {
	log, err := a.logger(a.Err)
	if err != nil {
		return err
	}
	f, err := config.Load(path, a.Lookup)
	if err != nil {
		return err
	}
	server.Name, server.Reword = f.Title(), service.RewordTables
	c := serve.Config{
		Journal: f.Journal.Storage(), Admin: server, Log: log,
		OTLP: otlp.Options{Name: cmp.Or(f.ServiceName, "longshore"), Version: currentVersion().Version},
	}
	ctx = serve.WithMemoryLimits(ctx, log)
	if limit := memlimit.Choose(ctx, f.MemoryBudget, len(f.Endpoints)).GoLimit(); limit > 0 {
		earlier := debug.SetMemoryLimit(limit)
		defer debug.SetMemoryLimit(earlier)
	}
	var resources service.Resources
	defer resources.Close()
	err = serve.Run(ctx, c, func(p serve.Parts) (*host.Host, error) {
		h, findings := service.Build(f, service.Options{
			Logger: log, Host: append(opts, p.Journal, p.Meter), Tracer: p.Tracer, Resources: &resources,
			Environ: withoutNotifySocket(withoutTokens(a.Environ)),
		})
		if len(findings) > 0 {
			return nil, &host.StartError{Findings: findings}
		}
		return h, nil
	})
	if errors.As(err, new(*serve.JournalError)) {
		return &journalError{f, err}
	}
	return rewordStartError(f, err)
}

// startError formats startup findings with the positions and field names of the service
// file.
type startError struct {
	file *config.File
	err  *host.StartError
}

// rewordStartError wraps a *host.StartError that has findings in a startError. It
// returns other errors unchanged.
func rewordStartError(f *config.File, err error) error {
	var refused *host.StartError
	if errors.As(err, &refused) && len(refused.Findings) > 0 {
		return &startError{file: f, err: refused}
	}
	return err
}

func (e *startError) Error() string {
	lines := config.FormatFirst(e.file.Name(), e.err.Findings, func(fd host.Finding) string { return service.FormatFinding(e.file, fd) })
	return "the service cannot start\n" + strings.Join(lines, "\n")
}

func (e *startError) Unwrap() error { return e.err }
