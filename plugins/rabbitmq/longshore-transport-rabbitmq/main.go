// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-rabbitmq is the RabbitMQ transport as a plugin.
package main

import (
	"runtime"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
)

func main() {
	// The live heap is small, so the collector would run constantly without this untouched block.
	defer runtime.KeepAlive(make([]byte, 16<<20))
	pluginapi.Serve(rabbitmq.New())
}
