// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// FindDestination implements [pluginapi.DestinationFinder].
func (s *session) FindDestination(ctx context.Context, to pluginapi.Target) error {
	first := firstToken(to.Name)
	reserved := first[0] == '$' || first == "_INBOX" // auto_create makes no stream for these
	if s.settings.AutoCreate && !reserved {
		return nil
	}
	names, err := s.streamNames(ctx, to.Name)
	switch {
	case err != nil || len(names) > 0:
		return err
	case reserved:
		return fault(core.FaultNotFound, "no stream stores subject %s; add the subject to a stream", to.Name)
	}
	return noStream(to.Name)
}
