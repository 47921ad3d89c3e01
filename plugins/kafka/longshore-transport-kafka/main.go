// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-kafka is the Kafka transport as a plugin.
package main

import (
	"runtime"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
)

func main() {
	// The live heap is small, so the garbage collector would run almost constantly. This
	// block makes it run less often. It is never touched, and uses no resident memory.
	ballast := make([]byte, 16<<20)
	defer runtime.KeepAlive(ballast)
	pluginapi.Serve(kafka.New())
}
