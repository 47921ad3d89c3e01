// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// anyPort is an address that binds to a free port.
const anyPort = "tcp://127.0.0.1:0"

func zmqPlugin(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/zmq/longshore-transport-zmq")
}

// zmq adds a ZeroMQ endpoint to s.
func (s *service) zmq(name string, set settings.Settings) *host.Endpoint {
	s.t.Helper()
	return s.Endpoint(name, host.Plugin{Name: "zmq", Path: zmqPlugin(s.t)}, set)
}

func bound(pattern, address string) settings.Settings {
	return settings.Settings{Pattern: pattern, Bind: address}
}

func dialing(pattern string, addresses ...string) settings.Settings {
	return settings.Settings{Pattern: pattern, Connect: addresses}
}

// listenAddress returns the address on which an endpoint listens.
func (s *service) listenAddress(e *host.Endpoint) string {
	s.t.Helper()
	as := e.Addresses()
	if len(as) != 1 || strings.HasSuffix(as[0], ":0") {
		s.t.Fatalf("endpoint %s listens at %v", e.Name(), as)
	}
	return as[0]
}
