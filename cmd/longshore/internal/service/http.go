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
	"github.com/longshore-go/longshore/host"
)

const (
	outcomeAck = "ack"
	// serverSignalLag is how much earlier than this process a server may be told to stop.
	// It is short because it delays every connection error.
	serverSignalLag = 100 * time.Millisecond
)

type statusOutcome struct {
	status  webhook.Status
	outcome string
}

// statusTable maps response statuses to outcomes. The first match applies.
type statusTable []statusOutcome

func statuses(c *config.HTTP) statusTable {
	outcomes := map[string]string{"2xx": outcomeAck, "408": config.ExitRetry, "429": config.ExitRetry, "4xx": config.ExitDeadLetter}
	maps.Copy(outcomes, c.OnStatus)
	var t statusTable
	for _, status := range slices.Sorted(maps.Keys(outcomes)) { // a status sorts before its class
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
	return config.ExitRetry
}

var httpReactions = map[string]host.Reaction{
	outcomeAck:            host.AsAck,
	config.ExitRetry:      host.AsRetry,
	config.ExitDrop:       host.AsDrop,
	config.ExitDeadLetter: host.NeverRetry,
	config.ExitGiveUp:     host.NeverRetry,
	config.ExitFailFast:   host.FailFast,
}

func httpRules(t statusTable) []host.Rule {
	var rs []host.Rule
	for _, row := range t {
		success := row.status[0] == '2' && row.outcome == outcomeAck
		if r, ok := httpReactions[row.outcome]; ok && !success {
			rs = append(rs, host.OnError(host.Is(row.status), r))
		}
	}
	return rs
}

func newHTTPHandler(s *config.Subscription, o Options, failures failurePolicy) (host.Handler[[]byte], error) {
	table := statuses(s.HTTP)
	client, err := webhook.New(webhook.Config{
		URL: s.HTTP.URL, Headers: s.HTTP.Headers, Body: s.Forward != nil,
		Timeout: cmp.Or(time.Duration(s.HTTP.Timeout), config.DefaultExecTimeout),
		Success: func(code int) bool { return code/100 == 2 && table.outcome(code) == outcomeAck },
	})
	if err != nil {
		return nil, err
	}
	o.Resources.add(client.Close)
	return func(ctx context.Context, m *host.Message[[]byte]) error {
		began := time.Now()
		body, err := client.Post(ctx, message(m), m.Attempt())
		switch status, ok := errors.AsType[*webhook.StatusError](err); {
		case ok:
			return failures.outcome(table.outcome(status.Code), status.RetryAfter, err)
		case errors.Is(err, webhook.ErrConnection):
			return cmp.Or(failures.interrupted(m, began, serverSignalLag, err), host.Retry(err))
		case err != nil:
			return host.Retry(err)
		case body == nil:
			m.ReplaceAll()
		default:
			m.Replace(body)
		}
		return nil
	}, nil
}
