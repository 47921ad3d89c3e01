// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// FindDestination implements [pluginapi.DestinationFinder].
func (s *session) FindDestination(ctx context.Context, to pluginapi.Target) error {
	// Ask even with auto_create, which cannot work unless JetStream answers.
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
