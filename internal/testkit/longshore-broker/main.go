// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Command longshore-broker runs a NATS, RabbitMQ, Kafka, PostgreSQL or SQS test broker until SIGINT or
// SIGTERM, and prints two lines: its address, and the version that it reports or "unknown". With a second
// argument such as "create", it instead implements the hook of that name for "longshore conform", such as --create.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/moto"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

var setups = map[string]daemon.Setup{
	"nats":     natsbroker.Config{}.Setup,
	"rabbitmq": rabbitmqbroker.Config{}.Setup,
	"kafka":    kafkabroker.Config{Partitions: 4}.Setup, // so that a rebalance can move some partitions
	"sqs":      moto.SetupDroppingClosedPolls,           // so that the conformance report's totals do not vary
}

// loggedVersion matches the line in which NATS, RabbitMQ or Kafka logs its version at startup.
var loggedVersion = regexp.MustCompile(`(?:\[INF\] +Version:|Starting RabbitMQ|Kafka version:) +(\S+)`)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "longshore-broker:", err)
		os.Exit(1)
	}
}

func run(args []string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if hook := hooks[strings.Join(args, " ")]; hook != nil {
		return runHook(ctx, hook)
	}
	if len(args) == 1 && args[0] == "postgres" {
		return servePostgres(ctx)
	}
	if len(args) != 1 || setups[args[0]] == nil {
		return errors.New("usage: longshore-broker nats|rabbitmq|kafka|postgres|sqs [HOOK]")
	}
	s, err := daemon.New(setups[args[0]])
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	version := "unknown"
	if match := loggedVersion.FindStringSubmatch(s.Output()); match != nil {
		version = match[1]
	}
	if _, err := fmt.Fprintf(os.Stdout, "%s\n%s\n", s.URL, version); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case <-s.Process.Exited():
		return errors.New("the server exited:\n" + s.Process.Log())
	}
}
