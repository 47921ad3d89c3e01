// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
)

// riskSetup is a host configuration. A test changes it by applying the fix that a risk warning suggests.
// It is lossy unless lossless is set, because startup otherwise refuses most risks.
type riskSetup struct {
	source                         core.Capabilities
	attempts                       int
	dead                           string // where dead letters go: "store" for the journal, a destination's name, or ""
	forward, retryTo               string // the destinations of Forward and RetryTo; "" omits the rule
	journal, backoff, local, reads bool   // if reads is set, the host also subscribes to the retryTo destination
	lossless                       bool
	undecodable                    host.Reaction
}

func (s riskSetup) host() *host.Host {
	b := hosttest.NewBroker()
	b.Source("orders", s.source)
	b.Destination("volatile", core.Publishing{Confirms: core.ConfirmQueued, Headers: core.HeadersNativeBytes})
	opts := []host.Option{b.Replace(), host.WithLogger(slog.New(slog.DiscardHandler))}
	if s.journal {
		opts = append(opts, host.WithJournal((*journal.Journal)(nil))) // only its type matters, because the host never runs
	}
	h := host.New(opts...)
	in, out := h.Endpoint("in", host.Plugin{Name: "x"}, nil), h.Endpoint("out", host.Plugin{Name: "x"}, nil)
	rules := []host.Rule{host.OnError(host.Is(io.EOF), host.NeverRetry), host.OnError(host.Is(io.ErrNoProgress), host.AsDrop)}
	add := func(wanted bool, r host.Rule) {
		if wanted {
			rules = append(rules, r)
		}
	}
	add(!s.lossless, host.Lossy())
	add(s.attempts > 0, host.MaxAttempts(s.attempts))
	add(s.backoff, host.Backoff(host.Constant(time.Second)))
	add(s.local, host.LocalRetries())
	add(s.dead == "store", host.StoreDeadLetters())
	add(s.dead != "store" && s.dead != "", host.DeadLetterTo(out.To(s.dead)))
	add(s.forward != "", host.Forward(out.To(s.forward)))
	add(s.retryTo != "", host.RetryTo(out.To(s.retryTo)))
	add(s.undecodable != 0, host.OnUndecodable(s.undecodable))
	handler := func(context.Context, *host.Message[[]byte]) error { return nil }
	host.Handle(in.Subscription("orders"), handler, rules...)
	if s.reads {
		host.Handle(out.Subscription(s.retryTo), handler)
	}
	return h
}

// follow returns the setup with the risk's suggested fix applied.
func (s riskSetup) follow(t *testing.T, risk host.Finding) riskSetup {
	switch fix, _, _ := strings.Cut(risk.Fix, ", or "); fix {
	case "use a source that redelivers unacked messages":
		s.source = hosttest.Session()
	case "set LocalRetries", "replace RetryTo with LocalRetries":
		s.local, s.retryTo, s.reads = true, "", false
	case "add a journal with WithJournal", "add a journal, so that retries wait there":
		s.journal = true
	case "set MaxAttempts, and add StoreDeadLetters or DeadLetterTo":
		s.attempts, s.dead = 3, "stored"
	case "add StoreDeadLetters or DeadLetterTo":
		s.dead = "stored"
	case "use StoreDeadLetters":
		s.dead, s.journal = "store", true
	case "set it to AsDeadLetter":
		s.undecodable = host.AsDeadLetter
	case "use a destination that stores messages":
		s.forward = "stored"
	case "set MaxAttempts below 21":
		s.attempts = 20
	case "subscribe to it":
		s.reads = true
	default:
		t.Fatalf("%+v: the test cannot follow the fix of %v", s, risk)
	}
	return s
}

func (s riskSetup) risks(t *testing.T) ([]host.Finding, error) {
	found, err := s.host().Check(t.Context())
	return slices.DeleteFunc(found, func(f host.Finding) bool { return !f.Risk || f.Subscription != "orders" }), err
}

// explainedLosses maps each kind of message loss that Explain shows to the Finding.Option values of the
// warnings that may report it. The warning that a source does not redeliver has an empty Option.
func explainedLosses(s riskSetup, table core.Table) map[string][]string {
	o, losses := table.Profiles[0].Overview, map[string][]string{}
	note := func(shown bool, loss string, options ...string) {
		if shown {
			losses[loss] = options
		}
	}
	for _, g := range table.Profiles[0].Guarantees {
		options := map[core.Stage][]string{
			core.StageInFlight: {""}, core.StageRetryWaiting: {"WithJournal", "RetryTo", ""}, core.StageRetrySent: {"RetryTo", ""},
			core.StageDeadLetter: {"DeadLetterTo", ""}, core.StageOutput: {"Forward", ""},
		}[g.Stage]
		note(g.MayLose && g.Crash != core.PartySourceBroker && g.Crash != core.PartyTargetBroker, "a crash loses "+string(g.Stage), options...)
	}
	note(strings.Contains(o.Crash, "LOST without a journal"), o.Crash, "WithJournal")
	note(o.Copies != "", o.Copies, "RetryTo")
	note(strings.HasPrefix(o.Retries, "none, because the transport"), o.Retries, "LocalRetries")
	for _, r := range o.Results {
		discards := slices.Contains(r.Steps, "discard") || slices.Contains(r.Steps, "reject")
		note(discards && strings.Contains(r.Result, "undecodable") && s.undecodable == 0, "undecodable", "OnUndecodable")
		note(discards && (strings.Contains(r.Result, "dead-letter") || strings.Contains(r.Result, "EOF") || strings.Contains(r.Result, "attempt")), r.Result, "DeadLetterTo")
		note(slices.Contains(r.Steps, "the message is LOST"), r.Result+" is lost", "LocalRetries")
	}
	return losses
}

func TestEveryExplainedLossIsARiskThatItsFixRemoves(t *testing.T) {
	policies := []riskSetup{
		{lossless: true, journal: true},
		{lossless: true, attempts: 3, dead: "stored"},
		{},
		{local: true},
		{backoff: true},
		{attempts: 3},
		{attempts: 21, dead: "stored", undecodable: host.AsDrop},
		{dead: "volatile", forward: "volatile"},
		{attempts: 3, backoff: true, retryTo: "volatile"},
		{attempts: 3, backoff: true, journal: true, dead: "store", retryTo: "stored"},
		{attempts: 3, backoff: true, journal: true, undecodable: host.AsRetry},
	}
	for name, source := range map[string]core.Capabilities{
		"queue": hosttest.Queue(), "counting queue": hosttest.CountingQueue(), "delay queue": hosttest.DelayQueue(),
		"counting topic": hosttest.CountingTopic(), "log": hosttest.Log(), "session": hosttest.Session(), "lease": hosttest.Lease(),
		"counting lease": hosttest.CountingLease(), "stream": hosttest.Stream(), "group": hosttest.Group(),
		"kafka": hosttest.Kafka(), "nats": hosttest.NATS(), "rabbitmq": hosttest.RabbitMQ(),
	} {
		t.Run(name, func(t *testing.T) {
			var pending []riskSetup
			for _, s := range policies {
				s.source = source
				if _, err := s.risks(t); err == nil {
					pending = append(pending, s)
				} else if !errors.As(err, new(*host.StartError)) {
					t.Fatal(err)
				}
			}
			sound := 0
			for seen := map[riskSetup]bool{}; len(pending) > 0; pending = pending[1:] {
				s := pending[0]
				if seen[s] {
					continue
				}
				seen[s] = true
				risks := checkRisksCoverExplain(t, s)
				if len(risks) == 0 {
					sound++
				}
				for i, risk := range risks {
					fixed := s.follow(t, risk)
					left, err := fixed.risks(t)
					if err != nil || slices.ContainsFunc(left, func(f host.Finding) bool { return f.Message == risk.Message }) {
						t.Errorf("%+v: following %q gives %v, %v", s, risk, left, err)
					} else if i == 0 {
						pending = append(pending, fixed)
					}
				}
			}
			if sound == 0 {
				t.Error("the fixes never lead to a configuration without risks")
			}
		})
	}
}

func checkRisksCoverExplain(t *testing.T, s riskSetup) []host.Finding {
	t.Helper()
	tables, explainErr := s.host().Explain(t.Context())
	risks, err := s.risks(t)
	if err := errors.Join(explainErr, err); err != nil {
		t.Fatal(err)
	}
	for loss, options := range explainedLosses(s, tables[0]) {
		if !slices.ContainsFunc(risks, func(f host.Finding) bool { return slices.Contains(options, f.Option) }) {
			t.Errorf("%+v: explain shows %q, but the risks are %v", s, loss, risks)
		}
	}
	return risks
}

func TestCheckReportsAStartupWarningThatIsARiskOnce(t *testing.T) {
	s := riskSetup{source: hosttest.Session(), attempts: 3, backoff: true, undecodable: host.AsDrop}
	found, err := s.host().Check(t.Context())
	var got []string
	for _, f := range found {
		got = append(got, fmt.Sprint(f.Option, " ", f.Risk))
	}
	if want := []string{"WithJournal true", "DeadLetterTo true", "RetryTo true"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", found, err, want)
	}
}
