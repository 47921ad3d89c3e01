// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/command"
	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/plugin/conform/external"
	"github.com/longshore-go/longshore/internal/plugin/conform/reportfile"
)

type conformFlags struct {
	settings, options                    string
	subscription, to                     string
	inject, collect, disconnect, restart string
	broker, refuse, deny, fill           string
	create, stalled, echo                string
	env, reportPaths                     []string
	pattern                              string
	parallel                             int
	wait, quiet, late, maxHold           time.Duration
	list, stable                         bool
	output                               string
}

// defaultParallel is how many cases run at once. Cases spend most of their time
// waiting.
const defaultParallel = 4

func (f *conformFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.settings, "settings", "", "YAML or JSON `FILE` with endpoint settings")
	flags.StringVar(&f.subscription, "subscription", conform.DefaultSubscription, "topic, key or queue to subscribe to")
	flags.StringVar(&f.options, "options", "", "YAML or JSON `FILE` with subscription options")
	flags.StringVar(&f.to, "to", "", "topic, key or queue to publish to (default: same as --subscription)")
	flags.StringVar(&f.broker, "broker", "", "the broker's host:port as written in the settings, to test outages")
	flags.StringVar(&f.refuse, "refuse", "", "`command` that makes the broker refuse some messages for a destination")
	flags.StringVar(&f.deny, "deny", "", "`command` that revokes and restores the plugin's permissions")
	flags.StringVar(&f.fill, "fill", "", "`command` that makes the broker full, and frees it again")
	flags.StringVar(&f.create, "create", "", "`command` that creates a topic or queue before a case uses it")
	flags.StringVar(&f.inject, "inject", "", "`command` that sends messages to the subscription")
	flags.StringVar(&f.collect, "collect", "", "`command` that reads published messages")
	flags.StringVar(&f.disconnect, "disconnect", "", "`command` that breaks the plugin's connection")
	flags.StringVar(&f.restart, "restart", "", "`command` that restarts the broker")
	flags.StringVar(&f.stalled, "stalled", "", "destination where publishes block forever")
	flags.StringVar(&f.echo, "echo", "", "destination that replies to each request with its payload")
	flags.StringArrayVar(&f.env, "env", nil, "variable to pass to the plugin, as `NAME` or PREFIX* (repeatable)")
	flags.StringVar(&f.pattern, "run", "", "run only the cases whose id matches this regular expression")
	flags.StringArrayVar(&f.reportPaths, "card", nil, "write the conformance report to this .json or .md `FILE` (repeatable)")
	flags.BoolVar(&f.stable, "stable", false, "omit times, notes, logs, version and checksum from reports")
	flags.IntVar(&f.parallel, "parallel", defaultParallel, "number of cases to run in parallel")
	durationFlag(cmd, &f.wait, "wait", conform.DefaultWait, "timeout for each step of a case")
	durationFlag(cmd, &f.quiet, "quiet", conform.DefaultQuiet, "how long to watch for messages that must not arrive")
	durationFlag(cmd, &f.late, "late", conform.DefaultLate, "how late a delayed message or a rebalance may be")
	durationFlag(cmd, &f.maxHold, "max-hold", conform.DefaultMaxHold, "skip cases that would wait for an ack timeout longer than this")
	flags.BoolVar(&f.list, "list", false, "list the cases without running them")
	outputFlag(cmd, &f.output, "text", "json", "markdown")
}

// argumentError is an invalid flag value, detected before the suite starts.
type argumentError struct {
	flag string
	err  error
}

func (e *argumentError) Error() string { return e.flag + ": " + e.err.Error() }
func (e *argumentError) Unwrap() error { return e.err }

// caseFilter returns a matcher for --run, or nil to run all cases.
func (f *conformFlags) caseFilter() (func(id string) bool, error) {
	if f.pattern == "" {
		return nil, nil
	}
	re, err := regexp.Compile(f.pattern)
	if err != nil {
		return nil, &argumentError{"--run", err}
	}
	for _, c := range conform.Cases() {
		if re.MatchString(c.ID) {
			return re.MatchString, nil
		}
	}
	return nil, &argumentError{"--run", fmt.Errorf("no case matches %q; --list shows them", f.pattern)}
}

// newSuiteRun validates the flags. It checks all files and commands up front, so that a
// long run does not fail at the end because of a bad path.
func (f *conformFlags) newSuiteRun(path string, lookup func(string) (string, bool)) (*suiteRun, error) {
	if f.parallel < 1 {
		return nil, &argumentError{"--parallel", fmt.Errorf("must be at least 1, got %d", f.parallel)}
	}
	for _, d := range []struct {
		flag string
		time time.Duration
	}{{"--wait", f.wait}, {"--quiet", f.quiet}, {"--late", f.late}, {"--max-hold", f.maxHold}} {
		if d.time <= 0 {
			return nil, &argumentError{d.flag, fmt.Errorf("%v is too short; use a longer duration", d.time)}
		}
	}
	for _, c := range f.reportPaths {
		if err := reportfile.Check(c); err != nil {
			return nil, &argumentError{"--card", err}
		}
	}
	run := &suiteRun{reportPaths: f.reportPaths, stable: f.stable, output: f.output}
	run.options = conform.Options{Parallel: f.parallel, Host: hostCommand}
	run.subject = conform.Subject{
		Path: path, Env: f.env, Subscription: f.subscription, Destination: f.to, Broker: f.broker, Stalled: f.stalled, Echo: f.echo,
		Wait: f.wait, Quiet: f.quiet, Late: f.late, MaxHold: f.maxHold,
	}
	if err := f.setCommands(&run.subject); err != nil {
		return nil, err
	}
	var err error
	if run.settings, err = loadSettings(f.settings, lookup); err != nil {
		return nil, err
	}
	if run.subscriptionOptions, err = loadSettings(f.options, lookup); err != nil {
		return nil, err
	}
	if run.settings != nil {
		run.subject.Settings = run.settings.Values
	}
	if run.subscriptionOptions != nil {
		run.subject.Options = run.subscriptionOptions.Values
	}
	return run, nil
}

// setCommands parses the flags that name commands into s.
func (f *conformFlags) setCommands(s *conform.Subject) error {
	for _, c := range []struct {
		flag, line string
		use        func(command []string)
	}{
		{"--create", f.create, func(command []string) { s.Create = external.Create(command) }},
		{"--refuse", f.refuse, func(command []string) { s.Refuse = external.Refuse(command) }},
		{"--deny", f.deny, func(command []string) { s.Deny = external.Switch("deny command", command) }},
		{"--fill", f.fill, func(command []string) { s.Fill = external.Switch("fill command", command) }},
		{"--inject", f.inject, func(command []string) { s.Inject = external.Inject(command) }},
		{"--collect", f.collect, func(command []string) { s.Collect = external.Collect(command) }},
		{"--disconnect", f.disconnect, func(command []string) { s.Disconnect = external.Disconnect(command) }},
		{"--restart", f.restart, func(command []string) { s.Restart = external.Restart(command) }},
	} {
		if c.line == "" {
			continue
		}
		list, err := splitWords(c.line)
		if err != nil {
			return &argumentError{c.flag, err}
		}
		if list[0], err = command.Find(list[0]); err != nil {
			return &argumentError{c.flag, err}
		}
		c.use(list)
	}
	return nil
}

// hostCommand returns the command that runs this program as a host for the suite to
// kill.
func hostCommand() ([]string, error) {
	path, err := os.Executable()
	return []string{path, "conform-host"}, err
}

func flagForField(field string) string {
	if field == "destination" {
		return "--to"
	}
	return "--" + strings.ToLower(field)
}

// loadSettings reads a settings file. It returns nil if path is empty.
func loadSettings(path string, lookup func(string) (string, bool)) (*config.Settings, error) {
	if path == "" {
		return nil, nil
	}
	return config.LoadSettings(path, lookup)
}
