// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"regexp"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// The plugin is the requester, and its peer echoes each request.
func TestConformanceRequests(t *testing.T) {
	responder := connect(t, binds(settings.PatternRPC, anyPort), reading("echo"))
	responder.respond("echo", func(m core.Message) []pluginapi.Outgoing {
		if m.Name != "echo" {
			return nil
		}
		return []pluginapi.Outgoing{replyTo(m, string(m.Payload))}
	})
	plugintest.Run(t, plugintest.Subject{
		Path:     pluginPath(t),
		Settings: dials(settings.PatternRPC, responder.address()),
		SendOnly: true,
		Echo:     "echo",
		Collect: func(ctx context.Context, _ plugintest.Place, ready func(), _ func(core.Message)) error {
			ready()
			<-ctx.Done() // these cases send only requests, so there is nothing to collect
			return nil
		},
	}, plugintest.Only(regexp.MustCompile(`^(inspect|request|process/link)`)))
}
