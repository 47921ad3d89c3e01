// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/webhook"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

const (
	outcomeAck = "ack"
	// serverSignalLag is how long to wait for this process's shutdown signal after a
	// server goes away. It is short because it delays every connection error.
	serverSignalLag = 100 * time.Millisecond
)

type statusOutcome struct {
	status  webhook.Status
	outcome string
}

// statusTable maps response statuses to outcomes. The first match applies.
type statusTable []statusOutcome

func statusOutcomes(f *config.File, r config.Route) statusTable {
	outcomes := map[string]string{"2xx": outcomeAck, "4xx": config.OutcomeDeadLetter}
	for _, status := range f.RetriedClientErrors(r) {
		outcomes[status] = config.OutcomeRetry
	}
	maps.Copy(outcomes, r.HTTP.OnStatus)
	var t statusTable
	// Sorting puts a specific status such as 404 before its class 4xx, so it matches
	// first.
	for _, status := range slices.Sorted(maps.Keys(outcomes)) {
		t = append(t, statusOutcome{webhook.Status(status), outcomes[status]})
	}
	return t
}

func (t statusTable) outcome(code int) string {
	for _, row := range t {
		if row.status.Matches(code) {
			return row.outcome
		}
	}
	return config.OutcomeRetry
}

var httpReactions = map[string]host.Reaction{
	outcomeAck:               host.AsAck,
	config.OutcomeRetry:      host.AsRetry,
	config.OutcomeDrop:       host.AsDrop,
	config.OutcomeDeadLetter: host.NeverRetry,
	config.OutcomeGiveUp:     host.NeverRetry,
	config.OutcomeFailFast:   host.FailFast,
}

func httpRules(t statusTable) []errorRule {
	var rs []errorRule
	for _, row := range t {
		success := row.status[0] == '2' && row.outcome == outcomeAck
		if r, ok := httpReactions[row.outcome]; ok && !success {
			rs = append(rs, errorRule{row.status, r})
		}
	}
	return rs
}

func newHTTPHandler(f *config.File, r config.Route, o Options, failures failurePolicy) (handler, error) {
	table := statusOutcomes(f, r)
	client, err := webhook.New(webhook.Config{
		URL: r.HTTP.URL, Headers: r.HTTP.Headers, Body: r.Subscription.PublishesOutput(),
		TLS: r.HTTP.TLS, TokenFile: r.HTTP.TokenFile, Logger: routeLogger(o.Logger, r),
		Timeout: cmp.Or(time.Duration(r.HTTP.Timeout), config.DefaultExecTimeout),
		Success: func(code int) bool { return code/100 == 2 && table.outcome(code) == outcomeAck },
	})
	if err != nil {
		return nil, err
	}
	o.Resources.add(client.Close)
	return func(ctx context.Context, m *host.Message[core.Message], to output) error {
		began := time.Now()
		out, err := client.Post(ctx, webhook.Input{
			Message: m.Value, Type: m.Type(), IsEvent: m.CloudEvent().ID != "", Attempt: m.Attempt(),
			MessageID: messageID(m), Trace: traceContext(ctx, o.Tracer, m),
		})
		switch status, ok := errors.AsType[*webhook.StatusError](err); {
		case ok:
			return failures.applyStatus(table.outcome(status.Code), status)
		case errors.Is(err, webhook.ErrConnection):
			return cmp.Or(failures.snoozeIfShuttingDown(m, began, serverSignalLag, err), host.Retry(err))
		case err != nil:
			return host.Retry(err)
		}
		return writeOutput(to, r.Handler, m.Value, out)
	}, nil
}
