// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/text/term"
)

const usage = `Commands:
  run      run the service (the default)
  explain  show how messages are retried, and what a crash can lose
  doctor   check that the service can run here, and look for ways to lose messages
`

// Main runs the command that the program's arguments name, and exits with the same status
// as the longshore command would. If the program has already called [flag.Parse], Main takes
// the remaining arguments.
//
//	orders [run] [--admin HOST:PORT] [--admin-host NAME] [--admin-redact PARTS]
//	             [--admin-proxy ADDRESS] [--admin-user-header NAME]
//	orders explain [--verbose] [--output json]
//	orders doctor [--strict] [--accept-risk NAME] [--offline] [--output json]
//
// The command run shuts down on a signal, as in [host.RunUntilSignal]. It notifies systemd once startup has
// succeeded, for a unit with Type=notify.
//
// Main does not return, so the caller's deferred calls do not run. Use [App.Cleanup] instead.
func (s Service) Main() {
	args := os.Args[1:]
	if flag.Parsed() {
		args = flag.Args()
	}
	err := s.execute(context.Background(), args, os.Stdout)
	if err != nil {
		_, _ = fmt.Fprintf(os.Stderr, "%s: %v\n", cmp.Or(s.Name, "service"), err) // the exit status still reports the failure
	}
	os.Exit(serve.ExitStatus(err))
}

func (s Service) execute(ctx context.Context, args []string, stdout io.Writer) error {
	command := "run"
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		command, args = args[0], args[1:]
	}
	switch command {
	case "run":
		return s.runCommand(ctx, stdout, args)
	case "help":
		return s.runCommand(ctx, stdout, []string{"--help"})
	case "explain":
		return s.Explain(ctx, stdout, args...)
	case "doctor":
		return s.Doctor(ctx, stdout, args...)
	}
	return &serve.UsageError{Err: fmt.Errorf("unknown command %q: use run, explain or doctor", command)}
}

func (s Service) runCommand(ctx context.Context, stdout io.Writer, args []string) error {
	flags := flag.NewFlagSet("run", flag.ContinueOnError)
	flags.StringVar(&s.Admin, "admin", s.Admin, serve.AdminHelp)
	flags.Func("admin-host", serve.AdminHostHelp, func(names string) error {
		s.AdminHosts = append(strings.Split(names, ","), s.AdminHosts...)
		return nil
	})
	var c serve.Config
	serve.AddPrivacyFlags(flags, &c.Admin.Options)
	if proceed, err := parseFlags(flags, args, stdout, usage+"\n"); !proceed {
		return err
	}
	return s.run(ctx, c)
}

// parseFlags parses a command's arguments, and reports whether the command should run. For --help, it
// prints intro and the flags.
func parseFlags(flags *flag.FlagSet, args []string, stdout io.Writer, intro string) (proceed bool, _ error) {
	flags.SetOutput(io.Discard) // the caller prints the error
	err := flags.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		_, err = fmt.Fprintf(stdout, "%sFlags of %s:\n", intro, flags.Name())
		flags.SetOutput(stdout)
		flags.PrintDefaults()
		return false, err
	case err == nil && flags.NArg() > 0:
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case err == nil:
		return true, nil
	}
	return false, &serve.UsageError{Err: fmt.Errorf("%w; see %s --help", err, flags.Name())}
}

// jsonFlag adds the flag --output. After parsing, the returned bool is true if the flag selects JSON.
func jsonFlag(flags *flag.FlagSet) *bool {
	isJSON := new(bool)
	flags.Func("output", "output `format`: text (the default) or json", func(format string) error {
		*isJSON = format == "json"
		if !*isJSON && format != "text" {
			return errors.New("use text or json")
		}
		return nil
	})
	return isJSON
}

// Explain writes how each subscription retries its messages, and what a crash can lose. It starts the
// plugins, but connects to nothing. args are the flags of the command explain; see [Service.Main].
func (s Service) Explain(ctx context.Context, stdout io.Writer, args ...string) error {
	flags := flag.NewFlagSet("explain", flag.ContinueOnError)
	verbose := flags.Bool("verbose", false, "show every step, and what happens if it fails or the service crashes")
	isJSON := jsonFlag(flags)
	if proceed, err := parseFlags(flags, args, stdout, ""); !proceed {
		return err
	}
	journal, err := s.check()
	if err != nil {
		return err
	}
	ctx = serve.WithMemoryLimits(ctx, s.logger())
	s.Logger = slog.New(slog.DiscardHandler) // the output already shows the warnings and errors
	tables, err := s.NewHost(journal.Unopened()).Explain(ctx)
	if err != nil {
		return err
	}
	if *isJSON {
		return term.WriteJSON(stdout, tables)
	}
	render := core.Table.Summary
	if *verbose {
		render = core.Table.String
	}
	texts := make([]string, len(tables))
	for i, t := range tables {
		texts[i] = render(t)
	}
	_, err = io.WriteString(stdout, strings.Join(texts, "\n"))
	return err
}
