// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// FindDestination asks the transport whether a destination or a source exists.
func (s *server) FindDestination(ctx context.Context, r *transportpb.FindDestinationRequest) (*transportpb.FindDestinationResponse, error) {
	const call = "find destination"
	d, conn, err := s.requireConn(call)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	find := d.findDestination
	if r.GetSource() != nil {
		find = d.findSource
	}
	if f := guard.Transport(s.log, "FindDestination", func() { err = find(ctx, conn, r) }); f != nil {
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

func (d *description) findDestination(ctx context.Context, conn Conn, r *transportpb.FindDestinationRequest) error {
	finder, ok := conn.(DestinationFinder)
	if !ok {
		return newFault(core.FaultUnsupported, "transport %s cannot look for destinations", d.spec.Name)
	}
	to := r.GetDestination()
	options, diags := d.spec.Publish.parseOptions(slices.Clone(to.GetOptions()))
	if len(diags) > 0 {
		return invalidFault("options of destination "+to.GetName(), diags)
	}
	return finder.FindDestination(ctx, Target{Name: to.GetName(), Purpose: purposeFromProto(to.GetPurpose()), Options: options, Subscribed: r.GetSubscribed()})
}

func (d *description) findSource(ctx context.Context, conn Conn, r *transportpb.FindDestinationRequest) error {
	finder, ok := conn.(SourceFinder)
	if !ok {
		return newFault(core.FaultUnsupported, "transport %s cannot look for sources", d.spec.Name)
	}
	source, diags := d.parseRegistration(r.GetSource())
	if len(diags) > 0 {
		return invalidFault("options of subscription "+source.Name, diags)
	}
	return finder.FindSource(ctx, source)
}
