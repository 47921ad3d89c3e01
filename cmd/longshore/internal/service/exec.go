// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/command"
	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/hostlink"
)

// commandSignalLag is how long to wait for this process's shutdown signal after a
// command dies from one. A signal sent to both can reach the command first.
const commandSignalLag = time.Second

type execHandler struct {
	run          func(context.Context, command.Input) (core.Message, error)
	config       *config.Exec
	exitOutcomes map[int]string
	failures     failurePolicy
	tracer       host.PropagatingTracer
}

func newExecHandler(f *config.File, r config.Route, o Options, failures failurePolicy) (handler, error) {
	path, err := command.Find(r.Exec.Command[0])
	if err != nil {
		return nil, err
	}
	c := &command.Command{
		Path: path, Args: r.Exec.Command[1:], Timeout: f.TimeoutOf(r), ReturnOutput: r.Subscription.PublishesOutput(),
		Env: o.Environ, Logger: routeLogger(o.Logger, r),
	}
	// Resources is nil for longshore explain, which may run in a directory without the
	// script.
	if err := c.FindScript(); err != nil && o.Resources != nil {
		return nil, err
	}
	if err := c.CheckLineEndings(); err != nil {
		c.Logger.Warn(err.Error(), "code", fate.LogCheck.String())
	}
	e := &execHandler{run: c.Run, config: r.Exec, exitOutcomes: exitOutcomes(f, r), failures: failures, tracer: o.Tracer}
	if r.Exec.Persistent {
		isFilter := f.Endpoints[r.Subscription.From].Stdio // a shell waits for it to end
		pool := &command.Pool{Command: c, NoOutages: isFilter}
		o.Resources.add(pool.Close)
		e.run = pool.Run
	}
	return e.handle, nil
}

func (e *execHandler) handle(ctx context.Context, m *host.Message[core.Message], to output) error {
	began := time.Now()
	out, err := e.run(ctx, command.Input{
		Endpoint: m.Endpoint(), Subscription: m.Subscription(), Attempt: m.Attempt(), Message: m.Value, Type: m.Type(),
		MessageID: messageID(m), Trace: traceContext(ctx, e.tracer, m),
	})
	if err != nil {
		return e.handleFailure(m, began, err)
	}
	return writeOutput(to, config.Handler{Exec: e.config}, m.Value, out)
}

// messageID returns the ID that the log and longshore find use. Message.ID differs from it for an edited
// dead letter.
func messageID(m *host.Message[core.Message]) string { return host.TraceInfoOf(m).MessageID }

// handleFailure maps a command's failure to the handler's result.
func (e *execHandler) handleFailure(m *host.Message[core.Message], began time.Time, err error) error {
	switch {
	case errors.Is(err, command.ErrStart), errors.As(err, new(*hostlink.HandlerDownError)):
		return err
	case errors.Is(err, command.ErrBusy):
		return host.Snooze(defaultSnoozeDelay, err)
	}
	if reply, ok := errors.AsType[*command.ReplyError](err); ok {
		if reply.Outcome == config.OutcomeDrop {
			return host.Drop(err)
		}
		return e.failures.applyOutcome(reply.Outcome, reply.Delay, err)
	}
	if exit, ok := errors.AsType[*command.ExitError](err); ok && exit.Timeout == 0 {
		var interrupted error
		if command.Interrupted(err) {
			interrupted = e.failures.snoozeIfShuttingDown(m, began, commandSignalLag, err)
		} else if e.config.Persistent { // a worker may catch the signal and exit normally
			interrupted = e.failures.snoozeIfShuttingDown(m, began, serverSignalLag, err)
		}
		return cmp.Or(interrupted, e.failures.applyOutcome(e.exitOutcomes[exit.Status], 0, err))
	}
	return host.Retry(err)
}

// exitOutcomes returns the outcomes of exit statuses. For a persistent command, any exit is a crash.
func exitOutcomes(f *config.File, r config.Route) map[int]string {
	if r.Exec.Persistent {
		return nil
	}
	out := map[int]string{command.StatusBadInput: config.OutcomeDeadLetter, command.StatusDeadLetter: config.OutcomeDeadLetter}
	if f.SnoozeOf(r.Subscription) != nil {
		out[command.StatusSnooze] = config.OutcomeSnooze
	}
	maps.Copy(out, f.OnExitOf(r))
	return out
}

var exitReactions = map[string]host.Reaction{
	config.OutcomeDrop:       host.AsDrop,
	config.OutcomeDeadLetter: host.AsDeadLetter,
	config.OutcomeGiveUp:     host.NeverRetry,
	config.OutcomeFailFast:   host.FailFast,
}

func execRules(exits map[int]string) []errorRule {
	var rs []errorRule
	for _, status := range slices.Sorted(maps.Keys(exits)) {
		if r, ok := exitReactions[exits[status]]; ok {
			rs = append(rs, errorRule{command.Status(status), r})
		}
	}
	return rs
}
