// SPDX-License-Identifier: Apache-2.0

// Package plugintest runs the transport conformance suite from a Go test. It starts
// the plugin binary as a host would, so the plugin can be written in any language.
// The "longshore conform" command runs the same cases.
//
// Compile the plugin with [Build] and pass its path and settings to [Run]. A
// project created by "longshore new transport" includes such a test.
//
// # Caveats
//
// The suite starts and kills processes, including a test host that it builds with
// the go command. Cases run in parallel, each with its own names.
package plugintest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/plugin/conform/reportfile"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// Placeholders that each case expands in names and in all strings of settings and
// options.
const (
	// CaseWord expands to a word that is unique to the case and the run.
	CaseWord = conform.CasePlaceholder
	// DirWord expands to a temporary directory that is removed after the case.
	DirWord = conform.DirPlaceholder
)

// Place identifies where one case reads or writes messages.
type Place struct {
	Name string // subscription or destination name
	Dir  string // the case's temporary directory
	// Settings are the plugin's settings as JSON, with placeholders expanded and
	// secrets in plain text.
	Settings []byte
	// Stdin writes to the transport's standard input and Stdout reads its standard
	// output. Both are nil unless the transport sets WantsStdio.
	Stdin, Stdout *os.File
}

// Subject describes the plugin under test. Only Path is required.
type Subject struct {
	// Path is the plugin's binary, named longshore-transport-<name>.
	Path string
	// Settings are the endpoint's settings: a struct, a map or a json.RawMessage. Nil
	// means {}. Keep leases and timeouts short, because cases wait for them.
	Settings any
	// Env lists the names of environment variables to pass to the plugin. A final * matches a prefix.
	Env []string

	// Subscription is the name to subscribe to, by default "conform-{case}". Options
	// are its subscription options.
	Subscription string
	Options      any
	// SendOnly tests without a subscription, like a service that only publishes or
	// sends requests.
	SendOnly bool
	// Destination is the name to publish to, by default Subscription. SendOptions
	// apply to each published message.
	Destination string
	SendOptions any

	// Create creates the topic or queue at.Name unless it exists. It is called before
	// each case, once for each name that the case uses, and may be called concurrently.
	// Its duration does not count toward the case's timeout. If the broker can create
	// names on first use, turn that off, so that the suite can test a missing destination.
	Create func(ctx context.Context, at Place) error
	// Inject sends messages to the subscription in order and returns once the broker
	// has them. It may be called concurrently. If Inject is nil, the suite publishes
	// through the plugin, and Inspect must list the subscription in the destination's
	// ReturnsTo.
	Inject func(ctx context.Context, at Place, messages []core.Message) error
	// Collect calls got for each message that reaches the destination until ctx is
	// done. It calls ready once, when it can no longer miss a new message. If Collect
	// is nil, the suite reads through the plugin.
	Collect func(ctx context.Context, at Place, ready func(), got func(core.Message)) error
	// Disconnect drops the plugin's connection to the broker, which must accept a new
	// one immediately. It is not needed if Broker is set.
	Disconnect func(ctx context.Context, at Place) error
	// Restart restarts the broker and returns when it accepts connections again. If
	// nil, cases that need it are skipped.
	Restart func(ctx context.Context, at Place) error
	// Stalled names a destination that never accepts or answers a message. If empty,
	// cases that need it are skipped.
	Stalled string
	// Echo names a destination that replies to each request with its payload. If
	// empty, cases that need it are skipped.
	Echo string

	Wait    time.Duration // timeout for an expected event; default 1m
	Quiet   time.Duration // how long to check that nothing arrives; default 500ms
	Late    time.Duration // how late a delayed event or a rebalance may be; default 10s
	MaxHold time.Duration // skip cases that wait for a longer lease; default 1m

	// Broker is the broker's host and port, exactly as written in Settings. Cases that
	// break the network replace it with the address of their own TCP proxy. If the broker
	// advertises its address to clients, use a single node on this machine, without TLS.
	// If Broker is empty, those cases are skipped.
	Broker string
	// Refuse makes the broker refuse some messages for at.Name, which only one case uses.
	// That case publishes five tiny messages and five of 8 KiB in one batch, so limit
	// either each message or the whole queue to 2 KiB. If nil, the case is skipped.
	Refuse func(ctx context.Context, at Place) error

	// Deny makes the broker deny the plugin's publishes and reads of at.Name, also on open
	// connections, until it is called again with on false. It must keep stored messages. Its
	// cases run alone, so it may affect the whole broker. If nil, they are skipped.
	Deny func(ctx context.Context, at Place, on bool) error
	// Fill is like Deny, but makes the broker refuse publishes because it is full.
	Fill func(ctx context.Context, at Place, on bool) error
}

// toConform converts s to the suite's internal type.
func (s Subject) toConform() conform.Subject {
	c := conform.Subject{
		Path: s.Path, Settings: s.Settings, Env: s.Env,
		Subscription: s.Subscription, Options: s.Options, SendOnly: s.SendOnly, Destination: s.Destination, SendOptions: s.SendOptions,
		Broker: s.Broker, Stalled: s.Stalled, Echo: s.Echo,
		Wait: s.Wait, Quiet: s.Quiet, Late: s.Late, MaxHold: s.MaxHold,
	}
	if f := s.Inject; f != nil {
		c.Inject = func(ctx context.Context, at conform.Place, messages []core.Message) error {
			return f(ctx, Place(at), messages)
		}
	}
	if f := s.Create; f != nil {
		c.Create = func(ctx context.Context, at conform.Place) error { return f(ctx, Place(at)) }
	}
	if f := s.Refuse; f != nil {
		c.Refuse = func(ctx context.Context, at conform.Place) error { return f(ctx, Place(at)) }
	}
	if f := s.Deny; f != nil {
		c.Deny = func(ctx context.Context, at conform.Place, on bool) error { return f(ctx, Place(at), on) }
	}
	if f := s.Fill; f != nil {
		c.Fill = func(ctx context.Context, at conform.Place, on bool) error { return f(ctx, Place(at), on) }
	}
	if f := s.Disconnect; f != nil {
		c.Disconnect = func(ctx context.Context, at conform.Place) error { return f(ctx, Place(at)) }
	}
	if f := s.Restart; f != nil {
		c.Restart = func(ctx context.Context, at conform.Place) error { return f(ctx, Place(at)) }
	}
	if f := s.Collect; f != nil {
		c.Collect = func(ctx context.Context, at conform.Place, ready func(), got func(core.Message)) error {
			return f(ctx, Place(at), ready, got)
		}
	}
	return c
}

// Option configures [Run].
type Option func(*options)

type options struct {
	only        *regexp.Regexp
	reportPaths []string
}

// Only runs the cases whose id matches, such as "^settle/".
func Only(id *regexp.Regexp) Option { return func(o *options) { o.only = id } }

// Card writes the conformance report to each path after all cases have run. A path must
// end in .json for JSON or .md for Markdown.
func Card(paths ...string) Option {
	return func(o *options) { o.reportPaths = append(o.reportPaths, paths...) }
}

// Run runs each conformance case as a subtest. Cases that do not apply, or that
// need something s does not provide, are skipped with a reason. The test fails
// immediately if the plugin is missing, rejects its settings or cannot connect.
func Run(t *testing.T, s Subject, opts ...Option) {
	t.Helper()
	var o options
	for _, opt := range opts {
		opt(&o)
	}
	run := conform.Options{
		Host:     sync.OnceValues(func() ([]string, error) { return buildHost(t) }),
		Progress: func(r conform.Result) { t.Logf("%-14s %s", r.Status.Label(), r.Case) },
		Warn:     func(message, fix string) { t.Logf("warning: %s; %s", message, fix) },
	}
	if o.only != nil {
		run.Only = o.only.MatchString
	}
	report, err := conform.Run(t.Context(), s.toConform(), run)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range report.Results {
		t.Run(r.Case, func(t *testing.T) { reportResult(t, r) })
	}
	for _, path := range o.reportPaths {
		if err := reportfile.From(report).Write(path); err != nil {
			t.Error(err)
		}
	}
}

// reportResult logs r and skips or fails the subtest accordingly.
func reportResult(t *testing.T, r conform.Result) {
	for _, n := range r.Notes {
		t.Log(n)
	}
	switch r.Status {
	case conform.NotApplicable:
		t.Skipf("%s: %s", r.Status.Label(), r.Reason)
	case conform.NotRun:
		t.Skipf("%s: %s\nrisk: %s", r.Status.Label(), r.Reason, r.Risk)
	case conform.Failed:
		t.Logf("%s (docs/internals/protocol.md, %s)", r.Claim, r.Section)
		for _, f := range r.Faults {
			t.Error(f)
		}
		if len(r.Log) > 0 {
			t.Logf("the plugin's log ends with\n\t%s", strings.Join(r.Log, "\n\t"))
		}
	}
}

// hostPackage is the test host, a program that some cases start and then kill.
const hostPackage = "github.com/longshore-go/longshore/internal/plugin/conform/longshore-conform-host"

// buildHost compiles the test host and returns its command line.
func buildHost(t *testing.T) ([]string, error) {
	path := filepath.Join(t.TempDir(), filepath.Base(hostPackage)+handshake.ExeSuffix())
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", path, hostPackage).CombinedOutput()
	if err != nil {
		return nil, errors.New("build it with the go command: " + err.Error() + "\n" + string(out))
	}
	return []string{path}, nil
}
