// SPDX-License-Identifier: Apache-2.0

// Command shared-workers runs two processes on an MQTT shared subscription. One is
// killed during a job, restarts, and receives that job again. It needs an MQTT broker:
//
//	make build
//	LONGSHORE_PLUGIN_DIR=$PWD/bin go run ./examples/shared-workers mqtt://127.0.0.1:1883
//
// Each process keeps its retries and dead letters in its own journal, in the working directory.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	mqtt "github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// Job is a unit of work.
type Job struct{ Number int }

// Report describes a completed job.
type Report struct {
	Worker      string
	Job         int
	Attempts    uint64
	Redelivered bool
}

// Jobs that simulate failures.
const (
	crashingJob = 5 // kills the first worker that gets it
	flakyJob    = 7 // fails at its first attempt
)

func main() {
	url := "mqtt://127.0.0.1:1883"
	if len(os.Args) > 1 {
		url = os.Args[1]
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if len(os.Args) > 2 { // running as a worker
		err = worker(ctx, mqtt.URL(url), os.Args[2])
	} else {
		err = run(ctx, mqtt.URL(url), 12, "ann", "ben")
	}
	if err != nil {
		log.Fatal(err)
	}
}

// run sends jobs to the workers and prints the results.
func run(ctx context.Context, url mqtt.URL, jobs int, workers ...string) error {
	j, err := journal.Open("shared-workers-producer.db")
	if err != nil {
		return err
	}
	defer func() { _ = j.Close() }()
	h := host.New(host.WithJournal(j))
	done := make(chan Report)
	publisher := producer(h, url, done)
	stop, err := serve(ctx, h)
	if err != nil {
		return err
	}
	defer stop()
	c := newCrew(ctx, url)
	defer c.stop()
	for _, name := range workers {
		if err := c.hire(name); err != nil {
			return err
		}
	}
	for n := range jobs {
		if _, err := publisher.Publish(ctx, Job{Number: n + 1}); err != nil {
			return err
		}
	}
	reports := map[int]Report{}
	for len(reports) < jobs { // delivery is at least once, so reports can repeat
		select {
		case r := <-done:
			reports[r.Job] = r
		case err := <-c.failed:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	show(reports)
	return nil
}

// show prints the results.
func show(reports map[int]Report) {
	by := map[string]bool{}
	for _, r := range reports {
		by[r.Worker] = true
	}
	fmt.Printf("%d jobs are done, by %s\n", len(reports), strings.Join(slices.Sorted(maps.Keys(by)), " and "))
	if reports[crashingJob].Redelivered {
		fmt.Printf("job %d was redelivered after it killed its worker\n", crashingJob)
	}
	fmt.Printf("job %d took %d attempts\n", flakyJob, reports[flakyJob].Attempts)
}

// producer registers the job publisher and the report handler.
func producer(h *host.Host, url mqtt.URL, done chan<- Report) *host.Publisher[Job] {
	broker := h.Endpoint("broker", host.Plugin{Name: "mqtt"}, mqtt.Settings{
		URL: url, ClientID: "shared-workers-producer", SessionExpiry: core.Duration(time.Minute),
	})
	host.Handle(broker.Subscription("jobs/done"), func(ctx context.Context, m *host.Message[Report]) error {
		select {
		case done <- m.Value:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return host.To[Job](h, broker.To("jobs"))
}

// worker handles jobs until shutdown.
func worker(ctx context.Context, url mqtt.URL, name string) error {
	j, err := journal.Open("shared-workers-" + name + ".db")
	if err != nil {
		return err
	}
	defer func() { _ = j.Close() }()
	h := host.New(host.WithJournal(j))
	work(h, url, name, crash)
	stop, err := serve(ctx, h)
	if err != nil {
		return err
	}
	fmt.Println(ready)
	<-ctx.Done()
	stop()
	return nil
}

// crash kills this process.
func crash() {
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Kill()
	}
}

// work declares a worker.
func work(h *host.Host, url mqtt.URL, name string, die func()) {
	broker := h.Endpoint("broker", host.Plugin{Name: "mqtt"}, mqtt.Settings{
		URL: url, ClientID: "shared-workers-" + name,
		// With a persistent session, the broker keeps unacked jobs for a minute and redelivers
		// them to the same client id.
		SessionExpiry: core.Duration(time.Minute),
	})
	jobs := broker.Subscription("jobs", host.Options(mqtt.SubscribeOptions{Group: "workers"}))
	done := host.To[Report](h, broker.To("jobs/done"))
	host.Handle(jobs, func(_ context.Context, m *host.Message[Job]) error {
		redelivered := m.Header("mqtt-redelivered") == "true"
		switch {
		case m.Value.Number == crashingJob && !redelivered:
			die()
		case m.Value.Number == flakyJob && m.Attempt() == 1:
			return errors.New("the tool broke") // a plain error is a retry
		}
		// The broker confirms the report before the job is acked.
		return done.PublishWith(m, Report{name, m.Value.Number, m.Attempt(), redelivered})
	}, host.Publishes(done))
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
