// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Options tune a run.
type Options struct {
	Only     func(id string) bool // selects cases; nil runs all
	Parallel int                  // number of concurrent cases; default 4
	Progress func(r Result)       // optional; called after each case, never concurrently
	Logger   *slog.Logger         // receives the plugin's log; nil discards it
	// Warn, if not nil, receives likely mistakes in the subject that do not stop the run.
	Warn func(message, fix string)
	// Host returns the command line of a program that calls HostMain. The suite kills
	// that program to simulate a host crash. If Host is nil, cases that need it are not
	// run.
	Host func() (command []string, err error)
	// NoChecksum leaves the plugin's checksum out of the report. Computing it takes longer than most cases.
	NoChecksum bool
}

const (
	// defaultParallel can exceed the number of CPUs because cases mostly wait.
	defaultParallel = 4

	// The timeout of a whole case is caseTimeoutFactor times Subject.Wait. It catches
	// steps that have no timeout of their own.
	caseTimeoutFactor = 10

	// startTimeout limits the time from starting a plugin until it answers Describe. It
	// is generous because no case tests startup time.
	startTimeout = time.Minute
)

func (Options) processOptions(s Subject) process.Options {
	return process.Options{
		Name: transportName(s.Path), Path: s.Path, Env: s.Env, Endpoint: "conform", Host: "longshore conform",
		StartTimeout: startTimeout, EndTimeout: scaleByLoad(exitTimeout), Heartbeat: -1,
	}
}

// warnOfEnv warns about environment variables that the plugin will not get. Otherwise a login would just fail.
func (o Options) warnOfEnv(s Subject, d *transportpb.DescribeResponse) {
	if o.Warn == nil {
		return
	}
	for _, problem := range process.CheckEnv(s.Env, nil, d.GetEnv()) {
		o.Warn(problem.Message, problem.Fix)
	}
}

// transportName derives the transport's name from the path of its binary.
func transportName(path string) string {
	_, file := filepath.Split(path)
	name, _ := handshake.TransportName(file) // the whole name, if it lacks the prefix
	return name
}

// Run runs the suite. Failed cases appear in the report and are not an error.
//
// If the suite cannot run, Run returns a nil report and a *process.StartError,
// *SubjectError, *SettingsError or *ConnectError, or the context's error.
func Run(ctx context.Context, s Subject, o Options) (*Report, error) {
	s = s.withDefaults()
	if err := s.checkBroker(); err != nil {
		return nil, err
	}
	start := time.Now()
	runID, err := newRunID()
	if err != nil {
		return nil, err
	}
	info, err := preflight(ctx, s, o, runID)
	if err != nil {
		return nil, err
	}
	report := &Report{Started: start}
	if report.Plugin, err = describePlugin(info); err != nil {
		return nil, err
	}
	if !o.NoChecksum {
		if report.Plugin.Checksum, err = process.Checksum(info.Subject.Path); err != nil {
			return nil, err
		}
	}
	r := &runner{ctx: ctx, info: info, options: o, runID: runID}
	cases := slices.DeleteFunc(Cases(), func(c Case) bool { return o.Only != nil && !o.Only(c.ID) })
	if err := r.checkSetup(cases); err != nil && ctx.Err() == nil {
		return nil, err
	}
	report.Results, report.Selected = r.runAll(cases), len(cases) < len(Cases())
	report.Time = time.Since(start)
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	return report, nil
}

// newRunID returns a random string that keeps names unique across runs.
func newRunID() (string, error) {
	b := make([]byte, 4)
	if _, err := rand.Read(b); err != nil {
		return "", fmt.Errorf("generate a unique name: %w", err)
	}
	return hex.EncodeToString(b), nil
}

func describePlugin(info *PluginInfo) (Plugin, error) {
	s := info.Subject
	p := Plugin{
		Name: info.Describe.GetName(), Version: info.Describe.GetVersion(), Path: s.Path,
		Protocol: handshake.Version, Digest: Digest(info.Profiles, info.Publishing),
		Subscription: s.Subscription, Destination: s.Destination, Profiles: info.Profiles, Publishing: info.Publishing,
	}
	var err error
	if p.Settings, err = redactedObject(s.Settings, info.Describe.GetSettingsSchema()); err != nil {
		return Plugin{}, err
	}
	p.Options, err = redactedObject(s.Options, info.Describe.GetSubscriptionSchema())
	return p, err
}

type runner struct {
	ctx     context.Context
	info    *PluginInfo
	options Options
	runID   string

	mu sync.Mutex // serializes calls to Options.Progress
}

// runAll runs the cases concurrently, except that exclusive cases run one by one at the
// end.
func (r *runner) runAll(cases []Case) []Result {
	results := make([]Result, len(cases))
	n := r.options.Parallel
	if n <= 0 {
		n = defaultParallel
	}
	if r.info.SharedNames { // parallel cases would take each other's messages
		n = 1
	}
	slots := make(chan struct{}, n)
	var wait sync.WaitGroup
	for i := range cases {
		if cases[i].runsAlone(r.info.Subject) {
			continue
		}
		slots <- struct{}{}
		wait.Go(func() {
			defer func() { <-slots }()
			results[i] = r.runCase(&cases[i])
		})
	}
	wait.Wait()
	for i := range cases {
		if cases[i].runsAlone(r.info.Subject) {
			results[i] = r.runCase(&cases[i])
		}
	}
	return results
}

// unsafeNameChars matches the parts of a case id that are not safe in a subscription
// name.
var unsafeNameChars = regexp.MustCompile(`[^a-z0-9]+`)

// runCase runs c, or skips it if it does not apply or lacks its setup.
func (r *runner) runCase(c *Case) Result {
	if r.ctx.Err() != nil {
		return Result{Case: c.ID, Claim: c.Claim, Section: c.Section, Status: NotRun, Reason: "the run was stopped"}
	}
	result := Result{Case: c.ID, Claim: c.Claim, Section: c.Section}
	result.Status, result.Reason = c.skipped(r.info)
	if result.Reason == "" {
		result = r.runTrial(c)
	}
	if result.Status == NotRun {
		result.Risk = c.risk()
	}
	if r.ctx.Err() != nil {
		return result // do not report failures caused by canceling the run
	}
	if r.options.Progress != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.options.Progress(result)
	}
	return result
}

func (r *runner) runTrial(c *Case) Result {
	t := newTrial(r.ctx, r.info.Subject, r.options, unsafeNameChars.ReplaceAllString(c.ID, "-")+"-"+r.runID)
	t.Info = r.info
	t.run(c)
	return t.result(c, time.Since(t.started))
}

func newTrial(ctx context.Context, s Subject, o Options, id string) *Trial {
	return &Trial{Ctx: ctx, Subject: s, ID: id, options: o, started: time.Now(), log: newPluginLog(o.Logger), reported: map[string]bool{}}
}

// preflight starts the plugin, connects and subscribes once to learn its capabilities.
func preflight(ctx context.Context, s Subject, o Options, runID string) (info *PluginInfo, err error) {
	t := newTrial(ctx, s, o, "preflight-"+runID)
	defer t.tearDown()
	defer func() {
		if p := recover(); p != nil {
			if _, ok := p.(stopTrial); !ok {
				panic(p)
			}
			info, err = nil, errors.New(t.failures[0])
		}
	}()
	if t.Dir, err = os.MkdirTemp("", "longshore-conform-"); err != nil {
		return nil, err
	}
	t.cleanup(func() { _ = os.RemoveAll(t.Dir) })
	if err := t.expandSettings(); err != nil {
		return nil, err
	}
	first, err := t.start() // start without the host's stdin and stdout; Describe shows whether it needs them
	if err != nil {
		return nil, err
	}
	d := first.Description()
	info = &PluginInfo{Subject: s, Describe: d}
	o.warnOfEnv(s, d)
	if err := checkSettings(d, t.Settings); err != nil {
		return nil, err
	}
	p := first
	if d.GetWantsStdio() {
		first.discard()
		t.Info = &PluginInfo{Subject: s, Describe: d, Profiles: []core.Capabilities{{}}, Publishing: &core.Publishing{}}
		if p, err = t.start(); err != nil {
			return nil, err
		}
	}
	if fault := p.Configure(t.Settings); fault != nil {
		return nil, &SettingsError{Plugin: d.GetName(), Step: "settings", Fault: fault}
	}
	info.OrdersKeys = !s.SendOnly && p.ordersKeysOnRequest()
	if err := info.inspect(t, p); err != nil {
		return nil, err
	}
	if err := t.create(nil); err != nil {
		return nil, &SubjectError{Field: "create", Reason: err.Error(), Fix: "it must also succeed if the name exists"}
	}
	stepCtx, cancel := t.stepContext()
	defer cancel()
	if err := p.connect(stepCtx); err != nil {
		return nil, &ConnectError{Plugin: d.GetName(), Err: err}
	}
	info.FindsSources = p.connection.GetFindsSources()
	if info.NoSubscribeReason == "" {
		sub, err := p.open(t.registration())
		if err != nil {
			return nil, &ConnectError{Plugin: d.GetName(), Err: fmt.Errorf("subscribe to %s: %w", t.Subscription(), err)}
		}
		info.Profiles = sub.Profiles()
		sub.Cancel()
		info.ConfirmsOwnership = sub.confirmsOwnership
		info.OrdersKeys = info.OrdersKeys || info.All(ordersKeys)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resume = nil
	info.SharedNames = !d.GetWantsStdio() && !s.isolatesCases()
	return info, info.checkReachable()
}

// inspect calls Inspect and records the capabilities of the subscription and the
// destination.
func (info *PluginInfo) inspect(t *Trial, p *Process) error {
	s := info.Subject
	req := &transportpb.InspectRequest{
		Destinations: []*transportpb.Target{t.target()},
	}
	if s.SendOnly {
		info.NoSubscribeReason = "the endpoint is send-only"
	} else {
		req.Registrations = []*transportpb.Registration{t.registration()}
	}
	ctx, cancel := t.stepContext()
	defer cancel()
	r, err := p.link.Inspect(ctx, req)
	if err != nil {
		return &SettingsError{Plugin: info.Describe.GetName(), Step: "subscription", Fault: link.AsFault(err)}
	}
	if len(r.GetRegistrations()) != len(req.Registrations) || len(r.GetDestinations()) != 1 {
		return &SettingsError{Plugin: info.Describe.GetName(), Step: "subscription", Fault: &core.Fault{
			Code: core.FaultInternal, Message: fmt.Sprintf("Inspect was given %d registrations and one destination, but returned %d and %d reports", len(req.Registrations), len(r.GetRegistrations()), len(r.GetDestinations())),
		}}
	}
	if fault := blockingFault(r.GetFindings()); fault != nil {
		return &SettingsError{Plugin: info.Describe.GetName(), Step: "settings", Fault: fault}
	}
	var subscribeFault *core.Fault
	if !s.SendOnly {
		subscribeFault = blockingFault(r.GetRegistrations()[0].GetFindings())
	}
	publishFault := blockingFault(r.GetDestinations()[0].GetFindings())
	switch {
	case subscribeFault != nil && (s.Subscription != DefaultSubscription || s.Options != nil || publishFault != nil):
		return &SettingsError{Plugin: info.Describe.GetName(), Step: "subscription", Fault: subscribeFault}
	case publishFault != nil && s.Destination != s.Subscription:
		return &SettingsError{Plugin: info.Describe.GetName(), Step: "destination", Fault: publishFault}
	}
	if subscribeFault != nil {
		info.NoSubscribeReason = subscribeFault.Error()
	}
	if publishFault != nil {
		info.NoPublishReason = publishFault.Error()
		return nil
	}
	publishing := convert.ToPublishing(r.GetDestinations()[0].GetPublishing())
	info.Publishing = &publishing
	info.Loopback = len(r.GetDestinations()[0].GetReturnsTo()) > 0 && info.NoSubscribeReason == ""
	return nil
}

// blockingFault combines the findings that would fail startup into one fault. It
// returns nil if all are warnings.
func blockingFault(findings []*transportpb.Finding) *core.Fault {
	var fault *core.Fault
	for _, f := range findings {
		if f.GetWarning() {
			continue
		}
		if fault == nil {
			fault = &core.Fault{Code: core.FaultInvalid, Message: "refused"}
		}
		fault.Diagnostics = append(fault.Diagnostics, core.Diagnostic{Path: f.GetOption(), Message: f.GetMessage(), Fix: f.GetFix()})
	}
	return fault
}

// checkReachable returns an error if the suite has no way to feed the subscription or
// to read the destination.
func (info *PluginInfo) checkReachable() error {
	s := info.Subject
	if len(info.Profiles) > 0 && s.Inject == nil && !info.Loopback {
		return &SubjectError{
			Field:  "inject",
			Reason: fmt.Sprintf("messages published to %s do not reach the subscription %s", s.Destination, s.Subscription),
			Fix:    "provide an injector, or a destination that routes to the subscription",
		}
	}
	if info.Publishing != nil && s.Collect == nil && !info.Loopback {
		return &SubjectError{
			Field:  "collect",
			Reason: fmt.Sprintf("messages published to %s are not read by the subscription %s", s.Destination, s.Subscription),
			Fix:    "provide a collector, or a destination that routes to the subscription",
		}
	}
	return nil
}
