// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"context"
	"net"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
)

// SetDial makes an endpoint connect through dial instead of real sockets.
func SetDial(e pluginapi.Endpoint, dial func() (net.Conn, error)) {
	e.(*endpoint).dial = func(context.Context, peering.Address) (net.Conn, error) { return dial() }
}
