// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/shell"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/text/term"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// shellFlags are the flags of pub, sub and request.
type shellFlags struct {
	transport         string
	settings, options []string
	env               []string
	timeout           time.Duration
	count             int
	output            string
	headers           []string
	key, file         string
	lines             bool
	showHeaders       bool
}

func (f *shellFlags) addTargetFlags(cmd *cobra.Command, optionKind, timeoutScope string) {
	cmd.Flags().StringVarP(&f.transport, "transport", "t", "", "transport to use instead of SERVICE_FILE and ENDPOINT")
	completeWith(cmd, "transport", installedTransports)
	cmd.Flags().StringArrayVarP(&f.settings, "set", "s", nil, "endpoint setting as `key=value` (repeatable)")
	cmd.Flags().StringArrayVar(&f.options, "option", nil, optionKind+" option as `key=value` (repeatable)")
	cmd.Flags().StringArrayVar(&f.env, "env", nil, "variable to pass to the plugin, as `NAME` or PREFIX* (repeatable)")
	durationFlag(cmd, &f.timeout, "timeout", 30*time.Second, "timeout for "+timeoutScope)
}

func (f *shellFlags) addMessageFlags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&f.headers, "header", "H", nil, "header as `key:value` (repeatable)")
	cmd.Flags().StringVarP(&f.file, "file", "f", "", "read the payload from this `FILE`")
	cmd.Flags().IntVarP(&f.count, "count", "n", 1, "number of times to send the message")
}

func (f *shellFlags) addOutputFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.showHeaders, "show-headers", false, "include headers in text output")
	outputFlag(cmd, &f.output, "text", "json", "raw")
}

// targetArgCount is the number of arguments that name the target.
func (f *shellFlags) targetArgCount() int {
	if f.transport != "" {
		return 1
	}
	return 3
}

// checkArgs validates the arguments and flags. extra is the number of optional
// arguments after NAME.
func (f *shellFlags) checkArgs(extra int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch n := f.targetArgCount(); {
		case f.transport == "" && len(args) > 0 && strings.Contains(args[0], "://"):
			return errors.New("the first argument is a URL, not a service file: pass it as a setting, as in --transport TRANSPORT --set url=URL")
		case len(args) < n || args[n-1] == "":
			return errors.New("expected SERVICE_FILE ENDPOINT NAME, or --transport TRANSPORT and NAME")
		case len(args) > n+extra:
			return fmt.Errorf("unexpected argument %q: quote spaces and wildcards, and give either a service file or --transport", args[n+extra])
		case len(args) > n && f.file != "":
			return errors.New("PAYLOAD and --file cannot be combined: use one")
		case f.lines && len(args) > n:
			return errors.New("PAYLOAD and --lines cannot be combined: give the lines with --file or on standard input")
		case f.lines && cmd.Flags().Changed("count"):
			return errors.New("--count and --lines cannot be combined: use one")
		case cmd.Flags().Changed("count") && f.count < 1:
			return fmt.Errorf("--count cannot be %d: use 1 or more", f.count)
		}
		return checkTimeout(f.timeout)
	}
}

// checkTimeout accepts the range that the transports allow for connect_timeout.
func checkTimeout(d time.Duration) error {
	if d < 100*time.Millisecond || d > 10*time.Minute {
		return fmt.Errorf("--timeout cannot be %v: use 100ms to 10m", d)
	}
	return nil
}

func (a *App) shellClient(cmd *cobra.Command, f *shellFlags, args []string, mode shell.Mode) (*shell.Client, error) {
	log, err := a.quietLogger(cmd)
	if err != nil {
		return nil, err
	}
	t := shell.Target{Endpoint: f.transport, Name: args[f.targetArgCount()-1], Env: f.env, Mode: mode, Timeout: f.timeout}
	if t.Settings, err = a.parseKeyValues("--set", f.settings); err != nil {
		return nil, &usageError{cmd.CommandPath(), err}
	}
	if t.Options, err = a.parseKeyValues("--option", f.options); err != nil {
		return nil, &usageError{cmd.CommandPath(), err}
	}
	if f.transport == "" {
		t.Endpoint = args[1]
		if t.File, err = config.LoadForEndpoint(args[0], t.Endpoint, a.Lookup); err != nil {
			return nil, err
		}
		for _, warning := range t.File.Warnings() {
			log.Warn(warning, "code", fate.LogCheck.String())
		}
	}
	client, err := shell.New(cmd.Context(), t, log)
	if err != nil {
		return nil, &usageError{cmd.CommandPath(), err}
	}
	return client, nil
}

// parseKeyValues parses key=value flags. Errors omit the values, which may be secrets.
func (a *App) parseKeyValues(flag string, pairs []string) (map[string]any, error) {
	values := map[string]any{}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" || strings.Contains(key, "://") { // the = may be in a URL's query
			return nil, fmt.Errorf("invalid %s: use key=value", flag)
		}
		values[key] = value
		if json.Valid([]byte(value)) {
			values[key] = json.RawMessage(value)
		}
	}
	text, err := json.Marshal(values)
	if err != nil {
		return nil, err
	}
	parsed, err := config.ParseSettings(flag, text, a.Lookup) // expands ${env:NAME}
	if err != nil {
		return nil, err
	}
	return parsed.Values, nil
}

// shellMessage returns the message to send. With --lines, it has no payload.
func (a *App) shellMessage(cmd *cobra.Command, f *shellFlags, args []string) (m core.Message, err error) {
	if m.Headers, err = parseHeaders(cmd, f.headers); err != nil {
		return m, err
	}
	if f.key != "" && m.Headers.Has(letterfile.KeyHeader) {
		return m, &usageError{cmd.CommandPath(), errors.New("--key and the header " + letterfile.KeyHeader + " cannot be combined: use one")}
	}
	if len(args) > f.targetArgCount() {
		m.Payload = []byte(args[f.targetArgCount()])
		return m, nil
	}
	if !f.lines {
		m.Payload, err = a.readPayload(cmd, f.file)
	}
	return m, err
}

func parseHeaders(cmd *cobra.Command, flags []string) (headers core.Headers, err error) {
	for _, header := range flags {
		name, value, ok := strings.Cut(header, ":")
		name = strings.TrimSpace(name)
		if !ok || name == "" || !utf8.ValidString(name) {
			return nil, &usageError{cmd.CommandPath(), fmt.Errorf("invalid header %q: use key:value", header)}
		}
		headers = append(headers, core.Header{Name: name, Value: []byte(strings.TrimSpace(value))})
	}
	return headers, nil
}

// openInput opens a file, or standard input if path is empty or "-". It shows prompt if that is a terminal.
func (a *App) openInput(path, prompt string) (io.ReadCloser, error) {
	if path == "" || path == "-" {
		if term.IsTerminal(a.In) {
			a.note(prompt)
		}
		return io.NopCloser(a.In), nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read payload: %w", err)
	}
	return file, nil
}

// readPayload reads a file, or standard input if path is empty or "-".
func (a *App) readPayload(cmd *cobra.Command, path string) (payload []byte, err error) {
	in, err := a.openInput(path, "Type the payload, then press "+endOfInput+".\n")
	if err != nil {
		return nil, err
	}
	defer func() { _ = in.Close() }() // a close error cannot affect data already read
	if payload, err = io.ReadAll(io.LimitReader(in, frame.MaxPayload+1)); err != nil {
		return nil, fmt.Errorf("read payload: %w", err)
	}
	if len(payload) > frame.MaxPayload {
		return nil, &usageError{cmd.CommandPath(), fmt.Errorf("the payload exceeds %d MiB: split it into several messages", frame.MaxPayload>>20)}
	}
	return payload, nil
}

func (a *App) shellPrinter(f *shellFlags) shell.Printer {
	out, _ := a.Out.(*os.File)
	return shell.Printer{To: a.Out, Terminal: term.IsTerminal(out), Format: f.output, Headers: f.showHeaders}
}
