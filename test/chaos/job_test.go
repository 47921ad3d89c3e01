// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
)

// jobEnv holds a job as JSON. It makes the test binary run that job.
const jobEnv = "LONGSHORE_CHAOS_JOB"

const (
	serviceName = "chaos"
	workers     = 4
	// handlerTime is how long a handler takes. It is long enough that most faults and shutdowns interrupt one.
	handlerTime = 50 * time.Millisecond
)

// team says whether a replica runs the longshore service, or the broker's native client for comparison.
type team string

const (
	serviceTeam team = "service"
	bareTeam    team = "bare"
)

var teams = []team{serviceTeam, bareTeam}

// job is the configuration of a replica's process.
type job struct {
	Name     string
	Team     team
	Broker   int // an index into the list brokers
	URLs     []string
	Topics   topics
	Timed    bool
	Plugin   host.Plugin
	Journal  string
	Role     role         // set only in a partition trial
	Everyday *everydayJob // set only in an everyday trial
}

// report is a line that a replica writes to file descriptor 3. It sets only one of the fields after Team.
// It must be short, because all replicas share the pipe and only short writes are atomic.
type report struct {
	Replica   string
	Team      team
	Handled   *int    `json:",omitempty"`
	Forwarded *int    `json:",omitempty"` // the forward is confirmed, and the message acked
	PluginPID int     `json:",omitempty"`
	Health    *health `json:",omitempty"`
	Step      *step   `json:",omitempty"`
}

// health is the part of [host.Health] that shows an outage.
type health struct {
	Ready, HasReason, HasBacklog, Stalled bool
}

// child is a running job.
type child struct {
	job
	reports *os.File
}

// runJob runs until SIGTERM.
func runJob(config string) error {
	c := child{reports: os.NewFile(3, "reports")}
	if err := json.Unmarshal([]byte(config), &c.job); err != nil {
		return err
	}
	if c.Team == bareTeam {
		c.runBare()
		return nil
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{ReplaceAttr: c.findPluginPID}))
	if c.Everyday != nil {
		return c.runEveryday(log)
	}
	if c.Role != "" {
		return c.runOrdered(log)
	}
	return runUntilSIGTERM(service.Service{Name: serviceName, Journal: c.Journal, Logger: log, Register: c.register})
}

func runUntilSIGTERM(s service.Service) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	err := s.Run(ctx)
	if start, ok := errors.AsType[*host.StartError](err); ok && errors.Is(start.Err, context.Canceled) {
		return nil // the signal interrupted the startup
	}
	return err
}

func (c child) send(r report) {
	r.Replica, r.Team = c.Name, c.Team
	if err := json.NewEncoder(c.reports).Encode(r); err != nil {
		panic(err)
	}
}

func (c child) runBare() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	persist(ctx, func() error {
		err := brokers[c.Broker].forward(ctx, c.job, func(id int) { c.send(report{Forwarded: &id}) })
		fmt.Fprintln(os.Stderr, time.Now().Format(time.TimeOnly), err)
		return err
	})
}

func (c child) register(h *host.Host) {
	settings, name, options := brokers[c.Broker].configure(c.job)
	e := h.Endpoint("cluster", c.Plugin, settings)
	host.Handle(e.Subscription(name, host.Options(options)), c.handle,
		host.Workers(workers), host.Forward(e.To(c.Topics.destination(serviceTeam))), host.AfterSettle(c.settled))
	go c.watchHealth(h)
}

func (c child) handle(_ context.Context, m *host.Message[[]byte]) error {
	time.Sleep(handlerTime)
	c.send(report{Handled: new(parseID(m.Value))})
	return nil
}

func (c child) settled(_ context.Context, s host.Settled) {
	if s.Result == host.ResultAcked {
		c.send(report{Forwarded: new(parseID(s.Message.Payload))})
	}
}

func (c child) findPluginPID(_ []string, a slog.Attr) slog.Attr {
	if a.Key == "pid" {
		c.send(report{PluginPID: int(a.Value.Int64())})
	}
	return a
}

// watchHealth reports each change of the host's health, until the process exits.
func (c child) watchHealth(h *host.Host) {
	var last health
	for range time.Tick(250 * time.Millisecond) {
		all := h.Health()
		if len(all.Endpoints) == 0 {
			continue
		}
		e := all.Endpoints[0]
		var s host.SubscriptionHealth
		if len(e.Subscriptions) > 0 {
			s = e.Subscriptions[0]
		}
		now := health{Ready: all.Ready, HasReason: cmp.Or(e.Reason, s.Reason) != "", HasBacklog: s.Backlog != nil, Stalled: len(all.Stalls) > 0}
		if now != last {
			c.send(report{Health: &now})
		}
		last = now
	}
}
