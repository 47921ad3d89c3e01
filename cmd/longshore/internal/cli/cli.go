// SPDX-License-Identifier: Apache-2.0

// Package cli defines the commands of longshore: their flags, help text and exit
// statuses.
//
// [App.Main] parses the arguments with cobra, runs one command, and maps its error to
// an exit status. Each command has a file or a group of files with its name. Most of
// the work happens in sibling packages. For example, longshore run loads the service
// file with config, builds a host with service, and runs the host until a signal
// arrives.
package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/internal/text/term"
)

// App is one invocation of longshore. Endpoints with stdio: true bypass In and Out and
// use the process's own streams.
type App struct {
	Args    []string // the command-line arguments, without the program name
	In      *os.File // the input for confirmation prompts; may be nil
	Out     io.Writer
	Err     io.Writer
	Style   term.Style // colors for Out
	Environ []string
	Lookup  func(name string) (string, bool) // looks up environment variables

	logLevel  string
	logFormat string
	// shortHints is set if the environment names the service, so that suggested commands need no JOURNAL.
	shortHints bool
}

// FromProcess returns an App with this process's arguments, streams and environment.
func FromProcess() *App {
	return &App{
		Args: os.Args[1:], In: os.Stdin, Out: os.Stdout, Err: os.Stderr,
		Style: term.StyleFor(os.Stdout, os.LookupEnv), Environ: os.Environ(), Lookup: os.LookupEnv,
	}
}

// Main runs the command, prints any error to Err, and returns the exit status.
func (a *App) Main() int {
	root := a.root()
	root.SetArgs(a.Args)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	err := root.ExecuteContext(context.Background())
	if err != nil {
		_, _ = fmt.Fprintf(a.Err, "longshore: %v\n", err) // the exit status still reports the failure
	}
	return exitStatus(err)
}

// Commands returns the path of every command that the help lists, such as "longshore retries cancel".
func Commands() []string { return commandPaths(new(App).root()) }

func commandPaths(cmd *cobra.Command) []string {
	paths := []string{cmd.CommandPath()}
	for _, c := range cmd.Commands() {
		if !c.Hidden {
			paths = append(paths, commandPaths(c)...)
		}
	}
	return paths
}

func (a *App) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "longshore",
		Short: "Run messaging services and manage transport plugins",
		Long: `longshore runs messaging services, and finds and fixes their messages. A service
reads from transport plugins, such as PostgreSQL or Kafka, passes each message to
a handler, and retries or dead-letters the failures. There are two ways to run one:

  In Go      Write handlers, and call service.Service{...}.Main() from package
             github.com/longshore-go/longshore/host/service. Your program then has
             its own run, doctor and explain. See docs/guides/tutorial.md.
  From YAML  Run longshore init, and then longshore run service.yaml. A handler is
             a command, a long-running worker process or an HTTP endpoint.

The other commands work with both. Name your service once, and leave it out later:

  export LONGSHORE_JOURNAL="$DATABASE_URL" LONGSHORE_ADMIN=127.0.0.1:9090
  longshore status
  longshore dlq list`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          noArgs,
		Version:       currentVersion().String(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmd.Help()
		},
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			_, err := a.logger(io.Discard)
			return err
		},
	}
	root.PersistentFlags().StringVar(&a.logLevel, "log-level", defaultLogLevel, "minimum log level: debug, info, warn or error")
	root.PersistentFlags().StringVar(&a.logFormat, "log-format", "text", "log format on standard error: text or json")
	root.SetVersionTemplate("{{.Version}}\n")
	root.Flags().Bool("version", false, "print the version") // stops cobra from adding -v
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return &usageError{command: cmd.CommandPath(), err: err}
	})
	completeValues(root, "log-level", "debug", "info", "warn", "error")
	completeValues(root, "log-format", "text", "json")

	addGroup(root, "Run a service from YAML:", a.initCommand(), a.runCommand(), a.doctorCommand(), a.explainCommand(), a.demoCommand())
	addGroup(root, "Watch and control a running service:", a.statusCommand(), a.pauseCommand(), a.resumeCommand(), a.moveCommand())
	addGroup(root, "Find and fix messages:",
		a.findCommand(), a.retriesCommand(), a.scheduledCommand(), a.dlqCommand(), a.queueCommand(), a.eraseCommand())
	addGroup(root, "Send and read messages:", a.pubCommand(), a.subCommand(), a.requestCommand())
	addGroup(root, "Set up plugins and the journal:", a.pluginCommand(), a.journalCommand())
	addGroup(root, "Write a transport:", a.newCommand(), a.conformCommand())
	root.AddCommand(a.versionCommand(), conformHostCommand())
	// Only the root command's help lists the variables and exit statuses. They come last, because most readers
	// want the commands.
	root.SetHelpTemplate(root.HelpTemplate() + "{{if not .HasParent}}\n" + variablesHelp + "\n\n" + exitStatusHelp + "\n{{end}}")

	a.allowDefaults(root)
	showPlainBooleans(root)
	wrapArgErrors(root)
	completeOtherFlags(root)
	return root
}

// addGroup adds commands that the help lists under a title.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
		root.AddCommand(cmd)
	}
}

// wrapArgErrors turns the argument errors of cmd and its subcommands into usage errors.
func wrapArgErrors(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return &usageError{command: cmd.CommandPath(), err: err}
			}
			return nil
		}
	}
	for _, c := range cmd.Commands() {
		wrapArgErrors(c)
	}
}

// defaultLogLevel applies to services. One-shot commands use quietLogger instead.
const defaultLogLevel = "info"

// quietLogger returns the logger for a one-shot command. Its level is warn unless
// --log-level is set.
func (a *App) quietLogger(cmd *cobra.Command) (*slog.Logger, error) {
	if !cmd.Flags().Changed("log-level") {
		a.logLevel = "warn"
	}
	return a.logger(a.Err)
}

func (a *App) logger(to io.Writer) (*slog.Logger, error) {
	var level slog.Level
	switch a.logLevel {
	case "debug":
		level = slog.LevelDebug
	case "info":
		level = slog.LevelInfo
	case "warn":
		level = slog.LevelWarn
	case "error":
		level = slog.LevelError
	default:
		return nil, &usageError{"longshore", fmt.Errorf("--log-level cannot be %q: use debug, info, warn or error", a.logLevel)}
	}
	opts := &slog.HandlerOptions{Level: level}
	switch a.logFormat {
	case "text":
		return slog.New(slog.NewTextHandler(to, opts)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(term.EscapeJSON(to), opts)), nil
	}
	return nil, &usageError{"longshore", fmt.Errorf("--log-format cannot be %q: use text or json", a.logFormat)}
}

// outputFlag adds an --output flag that accepts the given formats. The first is the
// default.
func outputFlag(cmd *cobra.Command, into *string, formats ...string) {
	list := formats[0]
	for i, f := range formats[1:] {
		if i == len(formats)-2 {
			list += " or " + f
		} else {
			list += ", " + f
		}
	}
	cmd.Flags().StringVarP(into, "output", "o", formats[0], "output format: "+list)
	completeValues(cmd, "output", formats...)
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		for _, f := range formats {
			if *into == f {
				return nil
			}
		}
		return &usageError{cmd.CommandPath(), fmt.Errorf("--output cannot be %q: use %s", *into, list)}
	}
}
