// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-redis is a transport for Redis Streams consumer groups.
// README.md has a guide to its files.
package main

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/pluginapi"
)

func main() {
	redis.SetLogger(quiet{})
	pluginapi.Serve(transport.Transport())
}

// quiet discards the client's logs. The same failures are returned as errors, and
// standard error is reserved for the plugin's log.
type quiet struct{}

// Printf does nothing.
func (quiet) Printf(context.Context, string, ...any) {}
