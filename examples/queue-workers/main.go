// SPDX-License-Identifier: Apache-2.0

// Command queue-workers distributes jobs round-robin over ZeroMQ PUSH/PULL. A
// producer binds an address and workers connect to it.
//
//	make build
//	LONGSHORE_PLUGIN_DIR=$PWD/bin go run ./examples/queue-workers
//
// The hosts share this process. Separate services would use a fixed address, such as
// tcp://producer:5557. Each worker keeps its retries and dead letters in its own journal, in the
// working directory.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// Job is a unit of work. Number 0 is a connection probe.
type Job struct{ Number int }

// report describes a completed job.
type report struct {
	worker   string
	job      int
	attempts uint64
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, 12, "ann", "ben"); err != nil {
		log.Fatal(err)
	}
}

// run sends jobs to the workers and prints how many each completed.
func run(ctx context.Context, jobs int, workers ...string) error {
	h := host.New() // a host that only publishes needs no journal
	queue := h.Endpoint("queue", host.Plugin{Name: "zmq"}, settings.Settings{
		Pattern: settings.PatternQueue,
		Bind:    "tcp://127.0.0.1:0", // a free port
	})
	publisher := host.To[Job](h, queue.To("jobs"))
	stop, err := serve(ctx, h)
	if err != nil {
		return err
	}
	defer stop()

	done := make(chan report)
	for _, name := range workers {
		j, err := journal.Open("queue-workers-" + name + ".db")
		if err != nil {
			return err
		}
		defer func() { _ = j.Close() }()
		w := host.New(host.WithJournal(j))
		work(w, name, queue.Addresses()[0], done)
		stop, err := serve(ctx, w)
		if err != nil {
			return err
		}
		defer stop()
	}
	// Wait for all workers, or the first to connect would get more jobs.
	if err := awaitWorkers(ctx, publisher, done, len(workers)); err != nil {
		return err
	}
	return distribute(ctx, publisher, done, jobs, workers)
}

// work declares a worker that connects to the producer.
func work(h *host.Host, name, address string, done chan<- report) {
	jobs := h.Endpoint("jobs", host.Plugin{Name: "zmq"}, settings.Settings{
		Pattern: settings.PatternQueue, Connect: []string{address},
	})
	host.Handle(jobs.Subscription("jobs"), func(ctx context.Context, m *host.Message[Job]) error {
		if m.Value.Number == 7 && m.Attempt() == 1 {
			return errors.New("the tool broke") // a plain error is a retry
		}
		select {
		case done <- report{name, m.Value.Number, m.Attempt()}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// awaitWorkers waits until the given number of workers have answered a probe.
func awaitWorkers(ctx context.Context, publisher *host.Publisher[Job], done <-chan report, workers int) error {
	for connected := map[string]bool{}; len(connected) < workers; {
		if _, err := publisher.Publish(ctx, Job{}); err != nil {
			return err
		}
		r, err := next(ctx, done)
		if err != nil {
			return err
		}
		connected[r.worker] = true
	}
	return nil
}

// distribute sends jobs to the workers and prints the results.
func distribute(ctx context.Context, publisher *host.Publisher[Job], done <-chan report, jobs int, workers []string) error {
	for n := range jobs {
		if _, err := publisher.Publish(ctx, Job{Number: n + 1}); err != nil {
			return err
		}
	}
	did := map[string]int{}
	var retries []report
	for range jobs {
		r, err := next(ctx, done)
		if err != nil {
			return err
		}
		did[r.worker]++
		if r.attempts > 1 {
			retries = append(retries, r)
		}
	}
	for _, name := range workers {
		fmt.Printf("%s did %d jobs\n", name, did[name])
	}
	for _, r := range retries {
		fmt.Printf("job %d took %d attempts\n", r.job, r.attempts)
	}
	return nil
}

// next returns the next report.
func next(ctx context.Context, done <-chan report) (report, error) {
	select {
	case r := <-done:
		return r, nil
	case <-ctx.Done():
		return report{}, context.Cause(ctx)
	}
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
