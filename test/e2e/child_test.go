// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// envChild names the environment variable that makes this test binary run as a host. Its value is a childConfig.
const envChild = "LONGSHORE_CASES_CHILD"

// scriptHeader tells the child's handler what to do with a message: a step for
// each attempt, separated by semicolons. The last step repeats. Without the header
// the payload is the script.
const scriptHeader = "x-script"

// childConfig configures a child's host.
type childConfig struct {
	Endpoints     []childEndpoint
	Subscriptions []childSubscription
	Publish       *childPublish
	Journal       string // the path of the journal; startChild sets it
	NoJournal     bool   // for a test of running without a journal
	Crashes       int    // the number of plugin crashes per minute that stops the host; 0 uses the default
}

type childEndpoint struct {
	Name, Plugin, Path string
	Settings           any
	Stdio              bool
}

type childSubscription struct {
	From, Name    string
	MaxAttempts   int
	Dead          string // the dead-letter destination, on the same endpoint
	Forward       string // the forward destination, on the same endpoint
	PanicDrops    bool
	IgnoresScript bool   // report and ack every message, ignoring its script
	HangsAt       uint64 // the attempt whose handler never returns; 0 = none
	Options       any
	Checked       bool // the handler verifies payloads made by checkedPayload, reports their names and acks them
	Workers       int  // 0 = the default
	ByKey         bool
	Takes         time.Duration // duration of each scripted handler run
}

// event is a child's report to the test, written to descriptor 3.
type event struct {
	Kind         string // "ready", "run" or "stored"
	Subscription string
	Payload      string
	Attempt      uint64
	Error        string
}

// childMain runs a host until a signal arrives, like a real service.
func childMain(text string) int {
	var c childConfig
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	events := &eventWriter{enc: json.NewEncoder(os.NewFile(3, "events"))}
	syscall.CloseOnExec(3)
	options := append(longTimeouts(),
		host.WithLogger(slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))),
		host.WithDrainLimit(0),
	)
	if !c.NoJournal {
		j, err := journal.Open(c.Journal)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 2
		}
		defer j.Close()
		options = append(options, host.WithJournal(j), host.WithDefaults(servicetest.QuickBackoff()))
	}
	if c.Crashes > 0 {
		options = append(options, host.WithBreaker(c.Crashes, time.Minute))
	}
	h := host.New(options...)
	byName := map[string]*host.Endpoint{}
	for _, e := range c.Endpoints {
		p := host.Plugin{Name: e.Plugin, Path: e.Path}
		if e.Stdio {
			p.Stdio = &host.Stdio{}
		}
		byName[e.Name] = h.Endpoint(e.Name, p, e.Settings)
	}
	for _, s := range c.Subscriptions {
		to := byName[s.From].To
		var rules []host.Rule
		if s.MaxAttempts > 0 {
			rules = append(rules, host.MaxAttempts(s.MaxAttempts))
		}
		if s.Dead != "" {
			rules = append(rules, host.DeadLetterTo(to(s.Dead)))
		}
		if s.Forward != "" {
			rules = append(rules, host.Forward(to(s.Forward)))
		}
		if s.PanicDrops {
			rules = append(rules, host.OnPanic(host.AsDrop))
		}
		if s.Workers > 0 {
			rules = append(rules, host.Workers(s.Workers))
		}
		if s.ByKey {
			rules = append(rules, host.ByKey(), host.AllowReordering())
		}
		if s.Checked {
			host.Handle(byName[s.From].Subscription(s.Name, host.Options(s.Options)), func(_ context.Context, m *host.Message[[]byte]) error {
				events.write(event{Kind: "run", Subscription: s.Name, Payload: payloadName(m.Value), Attempt: m.Attempt()})
				return nil
			}, rules...)
			continue
		}
		host.Handle(byName[s.From].Subscription(s.Name, host.Options(s.Options)), func(ctx context.Context, m *host.Message[[]byte]) error {
			events.write(event{Kind: "run", Subscription: s.Name, Payload: string(m.Value), Attempt: m.Attempt()})
			if s.IgnoresScript {
				return nil
			}
			if m.Attempt() == s.HangsAt {
				<-ctx.Done()
			}
			time.Sleep(s.Takes)
			return runScript(m)
		}, rules...)
	}
	publish := c.Publish.prepare(h, byName)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		if h.WaitReady(ctx) == nil {
			events.write(event{Kind: "ready"})
			publish(ctx, events)
		}
	}()
	if err := host.RunUntilSignal(ctx, h); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// runScript performs the message's scripted step for this attempt.
func runScript(m *host.Message[[]byte]) error {
	script := m.Header(scriptHeader)
	if script == "" {
		script = string(m.Value)
	}
	step := scriptStep(script, m.Attempt())
	words := strings.Fields(step)
	if len(words) == 0 {
		return nil
	}
	switch words[0] {
	case "ack":
		return nil
	case "retry":
		return host.Retry(errors.New("told to"))
	case "later": // "later DURATION" retries after that delay
		after, err := time.ParseDuration(words[1])
		if err != nil {
			return fmt.Errorf("step %q: %w", step, err)
		}
		return host.RetryAfter(after, errors.New("told to"))
	case "panic":
		panic("told to")
	case "exit": // "exit DURATION" sleeps, and then exits the process
		after, err := time.ParseDuration(words[1])
		if err != nil {
			return fmt.Errorf("step %q: %w", step, err)
		}
		time.Sleep(after)
		os.Exit(3)
		return nil
	default:
		return fmt.Errorf("unknown step %q", step)
	}
}

// scriptStep returns the step of a script for an attempt.
func scriptStep(script string, attempt uint64) string {
	steps := strings.Split(script, ";")
	return steps[min(int(max(attempt, 1)), len(steps))-1]
}

// eventWriter writes events as JSON lines. It is safe for concurrent use.
type eventWriter struct {
	mu  sync.Mutex
	enc *json.Encoder
}

func (t *eventWriter) write(e event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.enc.Encode(e)
}
