// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-nats is the NATS JetStream transport as a plugin.
package main

import (
	"runtime"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/nats"
)

func main() {
	// The live heap is small and every message becomes garbage, so the collector would run almost
	// constantly. This block makes it run less often. It is never touched, so it is not resident.
	ballast := make([]byte, 16<<20)
	defer runtime.KeepAlive(ballast)
	pluginapi.Serve(nats.New())
}
