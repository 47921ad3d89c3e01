// SPDX-License-Identifier: Apache-2.0

// Command longshore-pulsar runs a test broker until SIGINT or SIGTERM, and prints its
// service URL and admin URL. With -archive FILE, it writes a JVM class archive and
// exits.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
)

func main() {
	var c pulsarbroker.Config
	flag.StringVar(&c.Archive, "archive", "", "write a JVM class archive to this file and exit")
	flag.BoolVar(&c.Load, "load", false, "tune the JVM for throughput")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := pulsarbroker.Run(ctx, c, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "longshore-pulsar:", err)
		stop()
		os.Exit(1) //nolint:gocritic // stop has been called
	}
}
