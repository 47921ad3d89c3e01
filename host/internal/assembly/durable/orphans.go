// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// logOrphanedOutbox logs the outbox messages whose endpoint no live replica has.
func (m *membership) logOrphanedOutbox(view *shared.View) {
	if m.orphans == nil {
		m.orphans = lograte.NewOrphans(m.log, "outbox holds messages for an endpoint that no replica has; they are kept",
			"redirect them with longshore retries move, or delete them with longshore retries cancel --outbox")
	}
	orphans := make(lograte.OrphanCounts)
	for endpoint, n := range view.Outbox {
		if !hasEndpoint(view, endpoint) {
			orphans[core.Destination{Endpoint: endpoint}] = n
		}
	}
	m.orphans.Update(orphans)
}
