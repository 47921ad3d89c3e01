// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/plugin/inproc"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi"
)

// refusedError reports that a plugin instance failed validation. It is permanent.
type refusedError struct{ findings []Finding }

func (e *refusedError) Error() string {
	return (&StartError{Findings: e.findings}).Error()
}

// Unwrap returns a permanent fault, so that the supervisor does not restart the plugin.
func (e *refusedError) Unwrap() error {
	return &core.Fault{Code: core.FaultInvalid, Message: "refused"}
}

func (a *attachedEndpoint) spawn(ctx context.Context, number uint64) (process.Generation, error) {
	p := a.config.plugin
	if p.InProcess != nil {
		return a.spawnInProcess(number)
	}
	if err := a.run.opts.lockErr; err != nil && !a.config.linked {
		return nil, err
	}
	o := process.Options{
		Name: p.Name, Path: p.Path, Checksum: p.Checksum, Env: pluginEnv(p, a.settings), Lock: a.run.opts.lock,
		Linked:       a.config.linked,
		Endpoint:     a.config.name,
		Host:         version(),
		Logger:       a.run.opts.logger,
		StartTimeout: a.run.opts.startTimeout,
		Heartbeat:    a.run.opts.heartbeat,
		MaxMissed:    a.run.opts.missedHeartbeats,
		MemoryLimit:  a.run.memory.GoLimit(),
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
			case <-a.run.lifetime.Done(): // the host has stopped without waiting for the transport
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
		at.Option, at.Message = "settings", errtext.Screenful(f.Message)
		return []Finding{at}, nil
	}
	return settingFindings(at, "settings", f.Diagnostics), nil
}

// reconfigure configures and inspects a plugin that was restarted.
func (a *attachedEndpoint) reconfigure(ctx context.Context, p process.Generation) error {
	found, err := a.configure(ctx, p)
	if err != nil {
		return fmt.Errorf("configure: %w", err)
	}
	if len(found) > 0 {
		return &refusedError{found}
	}
	report, err := a.inspect(ctx, p.Link())
	if err != nil {
		return fmt.Errorf("inspect: %w", err)
	}
	for i, r := range report.GetRegistrations() {
		for _, f := range r.GetFindings() {
			found = append(found, pluginFinding(a.subs[i].newFinding(), f, nil))
		}
	}
	found = errorsOnly(found)
	if len(found) > 0 {
		return &refusedError{found}
	}
	return nil
}

// checkOpened validates the capabilities that the plugin reports when it opens the subscription.
func (s *servedSubscription) checkOpened(profiles []core.Capabilities) error {
	unfit := errorsOnly(s.checkPolicy(profiles, nil))
	if wider := s.checkWithinDeclared(profiles); len(wider) > 0 {
		return &refusedError{append(wider, unfit...)}
	}
	if len(unfit) > 0 {
		return &endpoint.PolicyError{Reason: unfit[0].String(), Err: &refusedError{unfit}}
	}
	return nil
}
