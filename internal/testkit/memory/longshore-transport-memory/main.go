// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-memory is the memory transport as a plugin
// process, for tests.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/pluginapi"
)

// dialEarlyTimeout bounds DialEarly, including the time for which a test pauses the
// plugin at AtExec.
const dialEarlyTimeout = time.Minute

func main() {
	t := transport.New()
	ctx, cancel := context.WithTimeout(context.Background(), dialEarlyTimeout)
	err := t.DialEarly(ctx)
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	pluginapi.Serve(t)
}
