// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// FindDestination implements [pluginapi.DestinationFinder].
func (s *session) FindDestination(ctx context.Context, to pluginapi.Target) error {
	// Query the server even with auto_create, which also needs JetStream to be reachable.
	switch names, err := s.streamNames(ctx, to.Name); {
	case err != nil || len(names) > 0:
		return err
	case isReserved(s.settings, to.Name):
		return fault(core.FaultNotFound, "no stream stores subject %s; add the subject to a stream", to.Name)
	case s.settings.AutoCreate:
		return nil
	}
	return noStream(to.Name)
}

// FindSource checks that a subscription's stream exists or would be created. The subscription always
// creates its consumer.
func (s *session) FindSource(ctx context.Context, source pluginapi.Registration) error {
	var o settings.SubscribeOptions
	if err := source.Options.Bind(&o); err != nil {
		return err
	}
	_, err := s.sourceStream(ctx, source.Name, &o, false)
	switch f, ok := errors.AsType[*core.Fault](err); {
	case ok && f.Code == core.FaultConflict: // the subject spans several streams
		return fault(core.FaultNotFound, "%s", f.Message)
	case isNotFound(err) && o.Stream == "" && !o.Temporary:
		return s.FindDestination(ctx, pluginapi.Target{Name: source.Name}) // auto_create treats sources and destinations alike
	}
	return err
}
