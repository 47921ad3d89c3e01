// SPDX-License-Identifier: Apache-2.0

// Command keyed-order shows per-key ordering on a Pulsar KeyShared subscription. Two
// consumers handle ships concurrently, but each ship's reports reach one consumer, in order.
// It needs a Pulsar broker:
//
//	make build
//	LONGSHORE_PLUGIN_DIR=$PWD/bin go run ./examples/keyed-order pulsar://127.0.0.1:6650
//
// The consumers share this process, but each has its own plugin. Each also keeps its retries
// and dead letters in its own journal, in the working directory.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	pulsar "github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// reports is the topic.
const reports = "keyed-order-reports"

// Entry is a report that a consumer has handled.
type Entry struct{ Ship, Consumer, Step string }

func main() {
	url := "pulsar://127.0.0.1:6650"
	if len(os.Args) > 1 {
		url = os.Args[1]
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ships := []string{"Aglaia", "Euphrosyne", "Hermes", "Iris", "Nike", "Thalia"}
	if err := run(ctx, pulsar.URL(url), ships, "moored", "unloaded", "loaded", "cleared", "sailed"); err != nil {
		log.Fatal(err)
	}
}

// run publishes the ships' reports and prints the order in which they were handled.
func run(ctx context.Context, url pulsar.URL, ships []string, steps ...string) error {
	entries := make(chan Entry)
	for _, name := range []string{"north", "south"} {
		j, err := journal.Open("keyed-order-" + name + ".db")
		if err != nil {
			return err
		}
		defer func() { _ = j.Close() }()
		h := host.New(host.WithJournal(j))
		consumer(h, url, name, entries)
		stop, err := serve(ctx, h)
		if err != nil {
			return err
		}
		defer stop()
	}
	h := host.New() // a host that only publishes needs no journal
	fleet := h.Endpoint("fleet", host.Plugin{Name: "pulsar"}, pulsar.Settings{URL: url})
	publisher := host.To[string](h, fleet.To(reports))
	stop, err := serve(ctx, h)
	if err != nil {
		return err
	}
	defer stop()
	for _, step := range steps {
		for _, ship := range ships { // interleave the ships
			if _, err := publisher.Publish(ctx, step, host.WithOptions(pulsar.PublishOptions{Key: ship})); err != nil {
				return err
			}
		}
	}
	handled := map[string][]Entry{}
	for range len(steps) * len(ships) {
		select {
		case e := <-entries:
			handled[e.Ship] = append(handled[e.Ship], e)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	for _, ship := range ships {
		fmt.Println(line(handled[ship]))
	}
	return nil
}

// line summarises a ship's handled reports.
func line(es []Entry) string {
	var consumers, steps []string
	for _, e := range es {
		if !slices.Contains(consumers, e.Consumer) {
			consumers = append(consumers, e.Consumer)
		}
		steps = append(steps, e.Step)
	}
	where := "at one consumer"
	if len(consumers) > 1 {
		where = "at " + strings.Join(consumers, " and ")
	}
	return fmt.Sprintf("%s, %s: %s", es[0].Ship, where, strings.Join(steps, ", "))
}

// consumer registers one consumer of the shared subscription.
func consumer(h *host.Host, url pulsar.URL, name string, entries chan<- Entry) {
	broker := h.Endpoint("broker", host.Plugin{Name: "pulsar"}, pulsar.Settings{URL: url})
	in := broker.Subscription(reports, host.Options(pulsar.SubscribeOptions{
		Subscription: "consumers",
		Type:         pulsar.TypeKeyShared, // each key goes to one consumer, in order
	}))
	// Handle four ships at a time. If a report fails, the later reports of its ship wait for the retry.
	host.Handle(in, func(ctx context.Context, m *host.Message[string]) error {
		time.Sleep(rand.N(5 * time.Millisecond)) // simulate work
		select {
		case entries <- Entry{Ship: m.Key(), Consumer: name, Step: m.Value}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}, host.Workers(4), host.ByKey(), host.KeepOrder())
}

// serve starts a host, waits until it is ready and returns a function that stops it.
func serve(ctx context.Context, h *host.Host) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- h.Run(ctx) }()
	if err := h.WaitReady(ctx); err != nil {
		cancel()
		<-ended //nolint:errcheck // WaitReady has the cause
		return nil, err
	}
	return func() {
		cancel()
		if err := <-ended; err != nil {
			log.Print(err)
		}
	}, nil
}
