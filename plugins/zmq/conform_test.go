// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// pluginPath builds the plugin.
func pluginPath(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/zmq/longshore-transport-zmq")
}

// What binds a queue or a fan-out publishes to itself.
func TestConformance(t *testing.T) {
	for _, pattern := range []string{settings.PatternQueue, settings.PatternFanOut} {
		t.Run(pattern, func(t *testing.T) {
			plugintest.Run(t, plugintest.Subject{
				Path:     pluginPath(t),
				Settings: binds(pattern, "ipc://"+filepath.Join(plugintest.DirWord, "s.sock")),
			})
		})
	}
}

// An endpoint that asks gets the replies of a responder that echoes.
func TestConformanceRequests(t *testing.T) {
	responder := connect(t, binds(settings.PatternRPC, anyPort), reading("echo"))
	responder.responder("echo", func(m core.Message) []pluginapi.Outgoing {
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
			<-ctx.Done() // nothing but requests is sent
			return nil
		},
	}, plugintest.Only(regexp.MustCompile(`^(describe|settings|inspect|request|process/link)`)))
}
