// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	file "github.com/longshore-go/longshore/plugins/file/settings"
)

// serviceEnv names the environment variable that makes the test binary run a service. Its value is the JSON config.
const serviceEnv = "LONGSHORE_CRASH_SERVICE"

// The service reports each event as a line "EVENT VALUE" on file descriptor 3.
const (
	eventReady   = "ready"
	eventUp      = "up"      // the process that the test will kill has started
	eventKill    = "kill"    // the value is the kill point
	eventStarted = "started" // for this event and the following ones, the value is a message ID
	eventFailed  = "failed"
	eventStored  = "stored" // the journal has committed a copy or a local retry
	eventHandled = "handled"
	eventGaveUp  = "gave-up" // the handler's result calls for a dead letter
	eventDead    = "dead"    // the test has read a dead letter; the service does not report this
	eventBooked  = "booked"  // the test has read a row that the inbox committed; not reported by the service either
)

const workers = 4

// A mode is a way to configure retries.
type mode struct {
	Name         string
	NoJournal    bool
	BasicJournal bool // the journal implements only host.Journal, as a third party's might
	Local        bool
	Ordered      bool
	StoreDead    bool // store dead letters in the journal instead of a file
}

var (
	viaBroker      = mode{Name: "broker"} // retries take source.Route
	basicJournal   = mode{Name: "basic-journal", BasicJournal: true}
	local          = mode{Name: "local", Local: true}
	ordered        = mode{Name: "ordered", Local: true, Ordered: true}
	orderedStore   = mode{Name: "ordered-store", Local: true, Ordered: true, StoreDead: true}
	inPlace        = mode{Name: "in-place", Local: true, NoJournal: true}
	orderedInPlace = mode{Name: "ordered-in-place", Local: true, NoJournal: true, Ordered: true}
)

// needsRouteRules reports whether retries must take source.Route, although a journal favours local retries.
func (m mode) needsRouteRules() bool { return !m.Local && !m.NoJournal }

// storesLocally reports whether retries wait in the journal, which then counts the attempts.
func (m mode) storesLocally() bool { return m.Local && !m.NoJournal }

// allowed returns m, or its counterpart with a journal if startup refuses the transport without one.
func (s *suite) allowed(m mode) mode {
	switch {
	case s.transport != "MQTT" || !m.NoJournal:
		return m
	case m.Ordered:
		return ordered
	case m.Local:
		return local
	}
	return viaBroker
}

// service is the configuration of the child process.
type service struct {
	Source     source
	FilePlugin host.Plugin
	Dir        string

	Mode        mode
	Workload    workload
	MaxAttempts int
	Culprit     *culprit

	Victim core.Party
	Points []point // where each remaining kill happens
	Seed   uint64
}

func (s *service) journalPath() string { return filepath.Join(s.Dir, "retries.db") }

func (s *service) deadLetters(h *host.Host) *host.Endpoint {
	return h.Endpoint("dead", s.FilePlugin, file.Settings{Path: filepath.Join(s.Dir, "dead.ss")})
}

// newHost builds the host. The child process runs it, and the test calls Explain on it.
func (s *service) newHost(j *journal.Journal, k *killer, log slog.Handler) *host.Host {
	opts := append(patientOptions(log),
		host.WithRestartBackoff(time.Millisecond, 20*time.Millisecond), host.WithBreaker(10*killsPerRound, time.Minute))
	switch {
	case s.Mode.BasicJournal:
		opts = append(opts, host.WithJournal(struct{ host.Journal }{killingJournal{j, k}}))
	case !s.Mode.NoJournal:
		opts = append(opts, host.WithJournal(killingJournal{j, k}))
	}
	h := host.New(opts...)
	transportOptions := s.Source.Options
	if s.Mode.Ordered && s.Source.OrderedOptions != nil {
		transportOptions = s.Source.OrderedOptions
	}
	options := []host.SubscriptionOption{host.Options(transportOptions)}
	if s.Culprit != nil && s.Culprit.Received > 0 { // the automatic window does not grow while the workers are stuck
		options = append(options, host.Window(s.Culprit.Received, 1<<20))
	}
	in := h.Endpoint("source", s.Source.Plugin, s.Source.Settings)
	rules := s.rules(h)
	if s.Mode.needsRouteRules() {
		rules = append(rules, s.Source.routeRules(in)...)
	}
	host.Handle(in.Subscription(s.Source.Topic, options...), func(_ context.Context, m *host.Message[int]) error {
		k.report(eventStarted, m.Value)
		if s.Culprit != nil {
			s.Culprit.handle(h, k, m.Value)
		}
		return s.handle(k, m)
	}, rules...)
	return h
}

func (s *service) rules(h *host.Host) []host.Rule {
	rules := []host.Rule{host.Workers(workers), host.MaxAttempts(s.MaxAttempts)}
	if s.Mode.StoreDead {
		rules = append(rules, host.StoreDeadLetters())
	} else {
		rules = append(rules, host.DeadLetterTo(s.deadLetters(h).To("dead")))
	}
	switch {
	case s.Mode.Ordered:
		rules = append(rules, host.KeepOrder(), host.ByKeyFunc(func(m core.Message) string {
			id, _ := strconv.Atoi(string(m.Payload)) // the test sends only numbers
			return strconv.Itoa(id % keys)
		}))
	case s.Mode.Local:
		rules = append(rules, host.LocalRetries())
	}
	return rules
}

func (s *service) handle(k *killer, m *host.Message[int]) error {
	k.reach(beforeHandler)
	err := s.Workload.script(m.Value).result(m.Attempt())
	switch {
	case err == nil:
		k.report(eventHandled, m.Value)
	case errors.Is(err, errDead) || m.Attempt() >= uint64(s.MaxAttempts):
		k.report(eventGaveUp, m.Value)
	default:
		k.report(eventFailed, m.Value)
	}
	k.reach(afterHandler)
	k.reach(anyTime)
	return err
}

func counters(h *host.Host) host.Counters { return h.Health().Endpoints[0].Subscriptions[0].Counters }

// patientOptions keep a host from mistaking a slow machine for a hung plugin.
func patientOptions(log slog.Handler) []host.Option {
	return []host.Option{
		host.WithLogger(slog.New(log)), host.WithStartLimit(waittest.Timeout), host.WithHeartbeat(waittest.Timeout, 2),
	}
}

// observerOptions are for a host that only records what it receives, and so needs no place for dead letters.
func observerOptions() []host.Option {
	return append(patientOptions(slog.DiscardHandler), host.WithDefaults(host.Lossy()))
}

// runService runs until it is killed, until SIGINT, or until it is idle after SIGTERM.
func runService(config string) error {
	var s service
	if err := json.Unmarshal([]byte(config), &s); err != nil {
		return err
	}
	j, err := journal.Open(s.journalPath())
	if err != nil {
		return err
	}
	defer j.Close()
	k := newKiller(&s, os.NewFile(3, "events"))
	h := s.newHost(j, k, slog.NewJSONHandler(k, nil))

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	go func() {
		if h.WaitReady(ctx) != nil {
			return
		}
		k.report(eventReady, 0)
		<-term
		// Wait longer than the test does, so that a journal that never empties fails the test.
		waittest.Within(2*waittest.Timeout, func() bool {
			health := h.Health()
			return health.Waiting+health.Parked == 0 && counters(h).InWork == 0
		})
		stop()
	}()
	if err := h.Run(ctx); err != nil {
		return fmt.Errorf("run service: %w", err)
	}
	return nil
}
