// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"cmp"
	"context"
	"fmt"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// AbortPublishes makes the plugin discard its pending publishes, so that they cannot reach the broker later.
func (s *Supervisor) AbortPublishes(ctx context.Context) error {
	s.mu.Lock()
	g := cmp.Or(s.live, s.opening)
	s.mu.Unlock()
	switch {
	case g == nil: // the publishes have ended with the plugin's process
		return nil
	case !g.abortsPublishes:
		return fmt.Errorf("the %s plugin does not support that", s.o.Transport)
	}
	request := &transportpb.AbortPublishesRequest{LastId: s.window.LastID(g.Generation.Generation())}
	if _, err := g.Link().AbortPublishes(ctx, request); err != nil {
		return errtext.Sanitize(err)
	}
	return nil
}
