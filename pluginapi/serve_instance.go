// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"log/slog"

	"github.com/longshore-go/longshore/internal/wire/link"
)

// Instance is a running transport that a host can call. [Serve] exposes it on a
// socket, and package inproc calls it directly. Transport authors do not need it;
// its methods return types internal to this module.
type Instance struct{ server *server }

// NewInstance returns an instance of t that uses logger and stdio. Either may be
// nil.
func NewInstance(t Transport, logger *slog.Logger, stdio *Stdio) *Instance {
	return &Instance{server: newServer(t, serverOptions{Logger: logger, Stdio: stdio})}
}

// Server returns the protocol server that the host calls.
func (i *Instance) Server() link.Server { return i.server }

// Abandon shuts the transport down after the host has exited. It stops receiving and
// settling, flushes accepted publishes until ctx is done and closes the connection.
// After ctx is done, [Conn.Close] still has a short time to return.
func (i *Instance) Abandon(ctx context.Context) {
	i.server.closeAfterHostExitWithGrace(ctx, i.server.options.AbandonTimeout)
}
