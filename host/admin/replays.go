// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

func (a deadLetterAPI) replay(r *http.Request) (any, []any, error) {
	var request struct {
		selection
		dlq.ReplayOptions
	}
	filter, err := request.read(r, &request)
	if err != nil {
		return nil, nil, err
	}
	attrs := request.attrs()
	if request.ToEndpoint != "" || request.ToSubscription != "" {
		attrs = append(attrs, "to_endpoint", request.ToEndpoint, "to_subscription", request.ToSubscription)
		if err := a.checkTarget(r.Context(), filter, request.ReplayOptions); err != nil {
			return nil, attrs, err
		}
	}
	replays, err := a.journal.RequestReplay(r.Context(), filter, request.ReplayOptions)
	if err == nil && len(replays) == 0 {
		err = errorf(http.StatusConflict, "nothing to replay: the selected dead letters are gone or are already being replayed")
	}
	return page[dlq.Replay]{Items: replays}, append(attrs, "replays", mapSlice(replays, func(r dlq.Replay) string { return r.ID })), asBadRequest(err)
}

// checkTarget refuses a replay to a subscription that the host does not run. The target can differ between
// dead letters, because its endpoint defaults to the one on which each letter failed.
func (a deadLetterAPI) checkTarget(ctx context.Context, f journal.DeadLetterFilter, o dlq.ReplayOptions) error {
	groups, err := a.journal.DeadLetterGroups(ctx, f)
	for _, g := range groups {
		endpoint, name := cmp.Or(o.ToEndpoint, g.Endpoint), cmp.Or(o.ToSubscription, g.Subscription)
		if a.host.LookupSubscription(endpoint, name) != nil {
			continue
		}
		var known []string
		for _, e := range a.host.Health().Endpoints {
			for _, s := range e.Subscriptions {
				known = append(known, fmt.Sprintf("%q on %q", s.Name, e.Name))
			}
		}
		return errorf(http.StatusBadRequest, "no running subscription %q on endpoint %q: replay to %s",
			name, endpoint, cmp.Or(strings.Join(known, " or "), "one after the service has started"))
	}
	return err
}

func (a deadLetterAPI) replays(r *http.Request) (any, error) {
	q, err := parseListQuery(r)
	if err != nil {
		return nil, err
	}
	replays, err := a.journal.Replays(r.Context(), maxPageSize)
	return slicePage(q, replays), err
}

func (a deadLetterAPI) cancelReplay(r *http.Request) (any, []any, error) {
	id := r.PathValue("id")
	if err := a.journal.CancelReplay(r.Context(), id); err != nil {
		return nil, []any{"id", id}, err
	}
	replay, err := a.journal.Replay(r.Context(), id)
	return replay, []any{"id", id}, err
}
