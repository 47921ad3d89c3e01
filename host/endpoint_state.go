// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/durable"
	"github.com/longshore-go/longshore/host/internal/engine"
	"github.com/longshore-go/longshore/host/internal/publish"
	"github.com/longshore-go/longshore/internal/optioncache"
	"github.com/longshore-go/longshore/internal/process"
	"github.com/longshore-go/longshore/internal/schemacheck"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/inproc"
)

// attachedEndpoint is the runtime state of an endpoint. It outlives plugin restarts.
type attachedEndpoint struct {
	run    *run
	config *Endpoint
	log    *slog.Logger
	subs   []*servedSubscription

	// These fields are set during startup, before other goroutines read them.
	settings              []byte
	spec                  *transportpb.DescribeResponse
	initialPlugin         process.Generation // the first plugin, configured but not connected; nil once the supervisor owns it
	configured, inspected bool
	usage                 usage
	targetReports         []*transportpb.TargetReport // the plugin's report on each destination in usage
	publishSchema         *schemacheck.Schema         // validates message options
	validOptions          optioncache.Cache           // message options that passed publishSchema

	window          *publish.Window
	requests        requestLimiter
	dynamicRoutes   routeCache         // routes to destinations that are first named at run time
	firstOpenResult chan error         // receives the result of the first attempt to open the endpoint
	stopSupervisor  context.CancelFunc // cancels the supervisor's context
	cancelExitWait  context.CancelFunc // ends the supervisor's wait for the plugin to exit
	supervisorDone  chan struct{}      // closed when the supervisor has returned

	mu              sync.Mutex
	live            *generation // nil while the endpoint is down
	opening         *generation // the generation that is connected but still opening its streams
	resumeState     []byte
	linkDown        bool
	permanentlyLost bool  // the endpoint is optional and has failed permanently
	killReason      error // why the host killed the last generation, if it did
	status          endpointStatus
}

// generation is one connected instance of a plugin.
type generation struct {
	process.Generation
	ctx       context.Context // parent of its streams' contexts
	cancel    context.CancelFunc
	addresses []string // listen addresses; set before the generation goes live
}

// servedSubscription is the runtime state of a subscription.
type servedSubscription struct {
	config   *Subscription
	endpoint *attachedEndpoint
	id       uint32 // the subscription's index in the endpoint's Inspect request

	options         []byte
	hasStartupError bool // if set, profiles may be empty
	profiles        []core.Capabilities
	policy          core.Policy
	declared        core.Declared
	retryRoute      core.Route
	deadLetterRoute core.Route
	causeHeaders    bool

	forwardOptions []byte

	consumer            *engine.Consumer
	hooks               *hooks // nil without AfterSettle and OnFinalFailure
	reopening           atomic.Bool
	endedBeforeShutdown atomic.Bool                                   // the subscription had reached its end when shutdown began
	fatalErr            error                                         // why it failed permanently; guarded by the endpoint's mu
	stats               atomic.Pointer[transportpb.SubscriptionStats] // as last reported by the plugin, or nil
	staleBefore         atomic.Uint64                                 // the value of Counters.Stale when the current generation came up
}

func (s *servedSubscription) rules() *ruleSet { return &s.config.handler.rules }

func (s *servedSubscription) journal() *durable.Journal { return &s.endpoint.run.opts.journal }

func (s *servedSubscription) newFinding() Finding {
	return Finding{Endpoint: s.endpoint.config.name, Subscription: s.config.name}
}

func (a *attachedEndpoint) newFinding() Finding { return Finding{Endpoint: a.config.name} }

// restarts reports whether the plugin is started again after a crash.
func (a *attachedEndpoint) restarts() bool {
	return a.spec.GetRestart() != transportpb.RestartMode_RESTART_MODE_NEVER
}

func (a *attachedEndpoint) plugin() string {
	if name := a.spec.GetName(); name != "" {
		return name
	}
	return a.config.plugin.Name
}

func (a *attachedEndpoint) spawn(ctx context.Context, number uint64) (process.Generation, error) {
	p := a.config.plugin
	if p.InProcess != nil {
		return a.spawnInProcess(number)
	}
	if err := a.run.opts.lockErr; err != nil {
		return nil, err
	}
	o := process.Options{
		Name: p.Name, Path: p.Path, Checksum: p.Checksum, Env: p.Env, Lock: a.run.opts.lock,
		Endpoint:     a.config.name,
		Host:         version(),
		Logger:       a.run.opts.logger,
		StartTimeout: a.run.opts.startTimeout,
		Heartbeat:    a.run.opts.heartbeat,
		MaxMissed:    a.run.opts.missedHeartbeats,
	}
	if p.Stdio != nil {
		in, out := p.Stdio.files()
		o.Stdio = &process.Stdio{In: in, Out: out}
	}
	g, err := process.Start(ctx, number, o)
	if err != nil {
		return nil, err // returning g would wrap a nil *Process in a non-nil interface
	}
	return g, nil
}

func (a *attachedEndpoint) spawnInProcess(number uint64) (process.Generation, error) {
	p := a.config.plugin
	o := inproc.Options{Endpoint: a.config.name, Generation: number, Logger: a.log.With("generation", number)}
	if p.Stdio != nil {
		stdio, err := pluginapi.NewStdio(p.Stdio.files())
		if err != nil {
			return nil, err
		}
		o.Stdio = stdio
	}
	g, err := inproc.New(p.InProcess, o)
	if err != nil {
		closeStdio(o.Stdio)
		return nil, err
	}
	if o.Stdio != nil {
		a.run.goroutines.Go(func() {
			select {
			case <-g.Done():
			case <-a.run.lifetime.Done(): // the transport did not stop, but the host has
			}
			closeStdio(o.Stdio)
		})
	}
	return g, nil
}

func closeStdio(s *pluginapi.Stdio) {
	if s != nil {
		_ = s.Close() // nothing is buffered, so no data can be lost
	}
}

// version returns the host's name and version, for plugin logs.
func version() string {
	const name, path = "longshore", "github.com/longshore-go/longshore"
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return name
	}
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == path {
			return name + " " + m.Version
		}
	}
	return name
}

// configure sends the settings to the plugin and returns the problems it reports.
func (a *attachedEndpoint) configure(ctx context.Context, g process.Generation) ([]Finding, error) {
	ctx, cancel := context.WithTimeout(ctx, a.run.opts.startTimeout)
	defer cancel()
	r, err := g.Link().Configure(ctx, &transportpb.ConfigureRequest{
		Endpoint:   a.config.name,
		Generation: g.Generation(),
		Settings:   a.settings,
		Stdio:      a.config.plugin.Stdio != nil,
	})
	if err != nil {
		return nil, err
	}
	f := convert.ToFault(r.GetFault())
	if f == nil {
		return nil, nil
	}
	at := a.newFinding()
	at.Places, at.Err = locationStrings(a.config.location), f
	if len(f.Diagnostics) == 0 {
		at.Option, at.Message = "settings", truncateText(f.Message)
		return []Finding{at}, nil
	}
	return settingFindings(at, "settings", f.Diagnostics), nil
}

// current returns the live generation, or nil if the endpoint is down.
func (a *attachedEndpoint) current() *generation {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.live
}

// isPermanentlyLost reports whether an optional endpoint has failed permanently.
func (a *attachedEndpoint) isPermanentlyLost() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.permanentlyLost
}

// ready reports whether the plugin is running and connected.
func (a *attachedEndpoint) ready() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.live != nil && !a.linkDown && !a.permanentlyLost
}
