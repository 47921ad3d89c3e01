// SPDX-License-Identifier: Apache-2.0

// This service links two transports. It copies standard input to a stream file, and that file to standard output.
// Its tests create marker files to select a mistake or a custom host.
package main

import (
	"context"
	"log"
	"os"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/pipe"
)

var relay = service.Service{
	Name: "relay", Journal: "relay.db", Register: register,
	Options: []host.Option{host.WithMemoryBudget(256 << 20), host.WithLockFile("missing.lock")},
}

func main() {
	hasEnvironment := os.Getenv("SECRET") != ""
	switch {
	case !hasEnvironment && exists("child-runs-service"):
		relay.Main()
	case !hasEnvironment && exists("child-runs-host"):
		runHost()
	case exists("custom-host"):
		runHost(host.LinkTransports(file.New(), pipe.New()))
	default:
		relay.Link(file.New(), pipe.New()).Main()
	}
}

func runHost(opts ...host.Option) {
	h := host.New(append(opts, host.WithDefaults(host.LocalRetries(), host.Lossy()))...)
	register(h)
	if err := h.Run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func register(h *host.Host) {
	stdio := h.Endpoint("stdio", host.Plugin{Name: "pipe", Stdio: &host.Stdio{}}, nil)
	stream := h.Endpoint("stream", host.Plugin{Name: "file"}, map[string]any{"path": "orders.ss"})
	host.Handle(stdio.Subscription("orders"), accept, host.Forward(stream.To("orders")))
	host.Handle(stream.Subscription("orders", host.Options(map[string]any{"group": "relay"})), accept, host.Forward(stdio.To("shipped")))
}

func accept(context.Context, *host.Message[[]byte]) error { return nil }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
