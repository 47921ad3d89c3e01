// SPDX-License-Identifier: Apache-2.0

// Command orders is longshore's side of the realistic and ordinary benchmarks: a service with the
// defaults of package service, which logs to standard error.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
)

func main() {
	n := flag.Int("n", 100_000, "messages")
	transport := flag.String("broker", "", "the transport's name")
	plugin := flag.String("plugin", "", "the transport's program")
	settings := flag.String("settings", "{}", "the endpoint's settings, as JSON")
	options := flag.String("options", "{}", "the subscription's options, as JSON")
	topic := flag.String("topic", "orders", "the subscription's name")
	keepOrder := flag.Bool("keep-order", false, "keep each key in order through retries")
	failures := flag.Float64("failures", workload.Failures, "the share of messages that fail once")
	journal := flag.String("journal", "orders.db", "a SQLite file or a PostgreSQL URL")
	budget := flag.Int64("budget", 0, "the memory budget in bytes; 0 sets none")
	workers := flag.Int("calls", workload.Workers, "concurrent handler calls")
	work := flag.Duration("work", workload.Work, "the duration of a handler call")
	flag.Parse()
	defer workload.Profile()()

	orders := workload.NewHandler(*n, *failures, os.Stdout)
	orders.SetWork(*work)
	rules := []host.Rule{host.Workers(*workers)}
	if *keepOrder {
		rules = append(rules, host.ByKey(), host.KeepOrder())
	}
	var limits []host.Option
	if *budget > 0 {
		limits = append(limits, host.WithMemoryBudget(*budget))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	check(service.Service{Name: "orders", Journal: *journal, Options: limits, Register: func(h *host.Host) {
		broker := h.Endpoint("broker", host.Plugin{Name: *transport, Path: *plugin}, object(*settings))
		host.Handle(broker.Subscription(*topic, host.Options(object(*options))),
			func(_ context.Context, m *host.Message[workload.Order]) error { return orders.Handle(&m.Value) }, rules...)
		go func() {
			if h.WaitReady(context.Background()) == nil { // if startup fails, Run reports the error
				orders.Ready()
			}
		}()
	}}.Run(ctx))
}

func object(text string) (m map[string]any) {
	check(json.Unmarshal([]byte(text), &m))
	return m
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
