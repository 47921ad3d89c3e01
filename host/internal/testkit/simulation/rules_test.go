// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/history"
)

// undrawnRules are the rules of package host that no seed selects, with the reason.
var undrawnRules = map[string]string{
	"AllowNull":          "it only decides whether a payload is undecodable, and OnUndecodable is drawn",
	"DefaultContentType": "it only selects a codec, and the handlers take bytes",
}

// longestCircuitPause is the longest time for which the simulation's circuit breakers stay open.
const longestCircuitPause = 4 * time.Second

const rateBurst = 2

// rareRules holds the handler options that only some seeds use, so that most runs stay easy to read.
type rareRules struct {
	Timeout     time.Duration
	Snoozes     int
	SnoozeTotal time.Duration // the total snooze time that SnoozeLimit allows; zero without that rule
	Floor       time.Duration
	Breaker     bool
	Rate        float64
	SharedRate  float64

	// Handlers sometimes fail with errSpecial, for which an OnError or OnPanic rule sets Reaction.
	Special  string // how handlers fail with errSpecial: none, error or panic
	Reaction host.Reaction

	Routing     string // none, header, field, func or events
	Undecodable string // what becomes of a message without a handler: default, ignored, acked, dropped or dead-lettered

	KeyFunc, Middleware, ReuseBuffers, Hooks, NoDefaults bool
}

func (c config) drawRareRules(d dice) rareRules {
	r := rareRules{
		Special: "none", Routing: "none",
		Breaker:      d.of("breaker").chance(0.15),
		KeyFunc:      d.of("key func").chance(0.2),
		Middleware:   c.Batch == 0 && d.of("middleware").chance(0.15),
		ReuseBuffers: d.of("reuse").chance(0.15),
		Hooks:        d.of("hooks").chance(0.15),
		NoDefaults:   d.of("no defaults").chance(0.05),
		Undecodable:  pick(d.of("undecodable"), "default", "default", "acked", "dropped", "dead-lettered"),
	}
	if d.of("times out").chance(0.2) {
		r.Timeout = pick(d.of("timeout"), time.Second, 5*time.Second)
	}
	if d.of("limits snoozes").chance(0.2) {
		r.Snoozes, r.SnoozeTotal = d.of("snoozes").between(0, 2), pick(d.of("snooze total"), 500*time.Millisecond, time.Hour)
	}
	if d.of("has floor").chance(0.1) {
		r.Floor = pick(d.of("floor"), 100*time.Millisecond, longestBackoff)
	}
	if d.of("limits rate").chance(0.1) {
		r.Rate = pick(d.of("rate"), 5.0, 50)
	}
	if d.of("shares rate").chance(0.1) {
		r.SharedRate = pick(d.of("shared rate"), 5.0, 50)
	}
	// Batch handlers never use errSpecial: a panic fails the whole batch, and an inbox error may not count as an attempt.
	if c.Batch == 0 && d.of("has special").chance(0.3) {
		reactions := []host.Reaction{host.AsRetry, host.AsDrop, host.AsAck}
		if c.Backoff > 0 { // otherwise the source may have no way to delay a retry
			reactions = append(reactions, host.AsRetryAfter(c.Backoff/2))
		}
		if c.DeadLetters != "none" {
			reactions = append(reactions, host.AsDeadLetter, host.NeverRetry)
		}
		r.Special, r.Reaction = pick(d.of("special"), "error", "panic"), pick(d.of("reaction"), reactions...)
	}
	if c.Batch == 0 && c.Output != "reply" && d.of("routes").chance(0.3) {
		r.Routing = pick(d.of("routing"), "header", "field", "func", "events")
		r.Undecodable = pick(d.of("unknown types"), r.Undecodable, r.Undecodable, "ignored")
	}
	return r
}

// deadLettersUndecodable reports whether a message that reaches no handler must become a dead letter.
func (c config) deadLettersUndecodable() bool {
	return c.DeadLetters != "none" && (c.Undecodable == "dead-lettered" || c.Undecodable == "default" && (!c.Lossy || c.Routing != "none"))
}

// rules returns the subscription's rules.
func (p *process) rules(e *host.Endpoint) []host.Rule {
	c := &p.w.config
	rules := []host.Rule{host.Workers(c.Workers)}
	add := func(applies bool, r host.Rule) {
		if applies {
			rules = append(rules, r)
		}
	}
	add(c.Backoff > 0 && !c.DefaultBackoff && !c.AsksForDelay, host.Backoff(host.Constant(c.Backoff).Jitter(0)))
	add(c.Floor > 0, host.Floor(c.Floor))
	add(c.Route == "local", host.LocalRetries())
	add(c.Route == "copies", host.RetryTo(e.To(inputQueue)))
	add(c.Route == "func", host.RetryToFunc(func(core.Message, uint64) (core.Destination, error) { return e.To(inputQueue), nil }))
	add(c.MaxAttempts > 0 && !c.DefaultAttempts, host.MaxAttempts(c.MaxAttempts))
	add(c.MaxElapsed > 0, host.MaxElapsed(c.MaxElapsed))
	add(c.SnoozeTotal > 0, host.SnoozeLimit(c.Snoozes, c.SnoozeTotal))
	add(c.Timeout > 0, host.Timeout(c.Timeout))
	add(c.Special == "error", host.OnError(host.Is(errSpecial), c.Reaction))
	add(c.Special == "panic", host.OnPanic(c.Reaction))
	add(c.DeadLetters == "queue", host.DeadLetterTo(e.To(deadQueue)))
	add(c.DeadLetters == "store" && !c.DefaultLetters || c.DeadLetters == "hold", host.StoreDeadLetters())
	add(c.Lossy, host.Lossy())

	add(c.Order != "none" && !c.KeyFunc, host.ByKey())
	add(c.Order != "none" && c.KeyFunc, host.ByKeyFunc(func(m core.Message) string { return keyOf(nameIn(m.Payload)) }))
	add(c.Order == "keep" && c.DeadLetters != "hold", host.KeepOrder())
	add(c.DeadLetters == "hold", host.KeepOrder(host.HoldOnDeadLetter()))
	add(c.Order == "by-key" && !c.Lossy, host.AllowReordering())
	add(c.Breaker, host.CircuitBreaker(c.circuit()))
	add(c.Rate > 0, host.RateLimit(c.Rate, rateBurst))
	add(c.SharedRate > 0, host.SharedRateLimit("provider", c.SharedRate, rateBurst))

	add(c.Routing == "header", host.TypeHeader(typeHeader))
	add(c.Routing == "field", host.TypeField("type"))
	add(c.Routing == "func", host.TypeFunc(func(_ context.Context, m core.Message) (string, error) { return m.Headers.Value(typeHeader), nil }))
	add(c.Routing == "events", host.CloudEvents())
	add(c.Undecodable == "ignored", host.IgnoreUnknownTypes())
	add(c.Undecodable == "acked", host.OnUndecodable(host.AsAck))
	add(c.Undecodable == "dropped", host.OnUndecodable(host.AsDrop))
	add(c.Undecodable == "dead-lettered", host.OnUndecodable(host.AsDeadLetter))

	add(c.Output == "forward", host.Forward(e.To(outputQueue)))
	add(c.Output == "template", host.Forward(e.To("{header:"+outputHeader+"}"), host.ForwardByTemplate()))
	add(c.Output == "reply", host.ReplyTo(e.To(outputQueue)))
	add(c.Output == "reply", host.ReplyOn(e))
	add(c.Inbox, host.Inbox())
	if targets := p.targets(); len(targets) > 0 {
		rules = append(rules, host.Publishes(targets...))
	}

	add(c.Middleware, host.Middleware(func(next host.Next) host.Next { return next }))
	add(c.ReuseBuffers, host.ReuseBuffers())
	add(c.Hooks, host.AfterSettle(p.checkSettled))
	add(c.Hooks, host.OnFinalFailure(p.checkFinalFailure))
	add(c.NoDefaults, host.NoDefaults())
	return rules
}

// checkSharedRate checks the handler runs of all replicas in the last ten seconds. The caller holds w.mu.
func (w *world) checkSharedRate(name string) {
	// A batch, an inbox transaction or a freeze can delay a run after the limiter has admitted it. During a
	// shutdown, the limiter may skip the journal.
	excused := slices.ContainsFunc(w.injected, func(s *injectedFault) bool { return s.kind == freeze || s.kind == restart })
	if w.SharedRate == 0 || w.Journal != "shared" || w.Batch > 0 || w.Inbox || excused {
		return
	}
	runs := 0
	for _, e := range w.events {
		if e.Kind == history.Started && e.At > w.now()-10*time.Second {
			runs++
		}
	}
	if runs > int(10*w.SharedRate)+rateBurst+w.Replicas { // each replica may have kept one permit from before these ten seconds
		w.fail(name, fmt.Sprintf("%d runs within ten seconds exceed the shared rate limit", runs))
	}
}

// checkSettled checks that AfterSettle reports a success only if the message has been handled.
func (p *process) checkSettled(_ context.Context, s host.Settled) {
	w, name := p.w, nameIn(s.Message.Payload)
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.Outcome.Kind == core.OutcomeAck && w.runs[name] == 0 && w.byName[name].hasHandler() && p.life.Err() == nil {
		w.fail(name, "AfterSettle reports a success of "+name+", which has never run")
	}
}

// checkFinalFailure checks that OnFinalFailure reports a handler error only for a message that has failed.
func (p *process) checkFinalFailure(_ context.Context, f host.Failure) {
	w, name := p.w, nameIn(f.Message.Payload)
	w.mu.Lock()
	defer w.mu.Unlock()
	if errors.Is(f.Err, errHandler) && w.failures[name] == nil && p.life.Err() == nil {
		w.fail(name, "OnFinalFailure reports a handler's error for "+name+", which has never failed")
	}
}

// Only seeds with a leasing source count here, so that each rule is also tested with package driver.
func TestEveryRuleIsDrawn(t *testing.T) {
	const seeds = 400 // as many as TestSimulation runs
	drawn, exported := make(map[string]bool), exportedRules(t)
	synctest.Test(t, func(t *testing.T) {
		for seed := 1; seed <= seeds && len(drawn)+len(undrawnRules) < len(exported); seed++ {
			d := dice(0).at(seed)
			c, _ := acceptedConfig(t, d, drawConfig)
			if isGateway(d) || !c.source().leased {
				continue
			}
			p := newWorld(d, c).newProcess(0, 0)
			for _, r := range p.rules(p.endpoint) {
				drawn[reflect.ValueOf(r).FieldByName("name").String()] = true
			}
		}
	})
	for _, name := range exported {
		if _, listed := undrawnRules[name]; drawn[name] == listed {
			t.Errorf("host.%s is drawn: %t, and listed in undrawnRules: %t; it must be one or the other", name, drawn[name], listed)
		}
	}
	for name := range undrawnRules {
		if !slices.Contains(exported, name) {
			t.Errorf("undrawnRules lists %s, which is not a rule of package host", name)
		}
	}
}

// exportedRules returns the names of package host's functions that return a Rule.
func exportedRules(t *testing.T) (names []string) {
	paths, err := filepath.Glob("../../../*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Name.IsExported() && returnsRule(f) {
				names = append(names, f.Name.Name)
			}
		}
	}
	return names
}

func returnsRule(f *ast.FuncDecl) bool {
	if f.Type.Results.NumFields() != 1 {
		return false
	}
	result, ok := f.Type.Results.List[0].Type.(*ast.Ident)
	return ok && result.Name == "Rule"
}
