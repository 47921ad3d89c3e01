// SPDX-License-Identifier: Apache-2.0

package file

import (
	"log/slog"
	"slices"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// endpoint is the configured transport.
type endpoint struct {
	transport *Transport
	name      string
	settings  settings.Settings
	log       *slog.Logger
	lost      *pluginapi.LossCounter
	usage     pluginapi.Usage // the service's subscriptions and destinations, as last passed to Inspect
}

func newEndpoint(t *Transport, name string, set settings.Settings, log *slog.Logger) *endpoint {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &endpoint{transport: t, name: name, settings: set, log: log}
}

// needsWriterAtStartup reports whether the endpoint should open the writer at startup,
// which locks the path. It should if the service has any destination, other than a
// retry destination that no subscription's policy uses.
//
// If a handler requests a retry anyway, the writer is opened on demand. Not locking
// early lets many services read a file that another process writes.
func needsWriterAtStartup(u pluginapi.Usage) bool {
	return slices.ContainsFunc(u.Destinations, func(t pluginapi.Target) bool {
		if t.Purpose != pluginapi.PurposeRetry || len(t.For) == 0 { // t.For is empty if the retried subscriptions are on another endpoint
			return true
		}
		return slices.ContainsFunc(t.For, func(id uint32) bool {
			return int64(id) >= int64(len(u.Registrations)) || policyCanPublish(&u.Registrations[id])
		})
	})
}

// policyCanPublish reports whether a subscription's retry policy can cause a publish. A
// subscription with a consumer group retries without publishing copies, unless RetryTo
// is set.
func policyCanPublish(r *pluginapi.Registration) bool {
	var o settings.Subscription
	if err := r.Options.Bind(&o); err == nil && o.Group != "" {
		return r.RetryTo != ""
	}
	return r.Attempts > 0 || r.Elapsed > 0 || r.Backoff > 0 || r.DeadLetter != "" || r.RetryTo != ""
}
