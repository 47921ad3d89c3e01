// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// FindDestination asks the transport whether a destination exists.
func (s *server) FindDestination(ctx context.Context, r *transportpb.FindDestinationRequest) (*transportpb.FindDestinationResponse, error) {
	const call = "find destination"
	d, conn, err := s.requireConn(call)
	if err != nil {
		return nil, err
	}
	finder, ok := conn.(DestinationFinder)
	if !ok {
		return nil, newFault(core.FaultUnsupported, "%s: transport %s cannot look for destinations", call, d.spec.Name)
	}
	to := r.GetDestination()
	options, diags := d.spec.Publish.parseOptions(slices.Clone(to.GetOptions()))
	if len(diags) > 0 {
		return nil, invalidFault("options of destination "+to.GetName(), diags)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	target := Target{Name: to.GetName(), Purpose: purposeFromProto(to.GetPurpose()), Options: options, Subscribed: r.GetSubscribed()}
	if f := guard.Transport(s.log, "FindDestination", func() { err = finder.FindDestination(ctx, target) }); f != nil {
		return nil, f
	}
	response := new(transportpb.FindDestinationResponse)
	switch found, ok := errors.AsType[*Finding](err); {
	case ok && found.Risk:
		response.Risk = findingToProto(found)
	case ok:
		response.Warning = findingToProto(found)
	case err != nil:
		response.Fault = convert.FromFault(truncateFault(toFault(call, err)))
	}
	return response, nil
}
