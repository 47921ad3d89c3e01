// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	file "github.com/longshore-go/longshore/plugins/file/settings"
)

// serviceEnv holds a service as JSON. It makes the test binary run that service.
const serviceEnv = "LONGSHORE_CRASH_SERVICE"

// The service reports each event as a line "EVENT VALUE" on file descriptor 3.
const (
	eventReady    = "ready"
	eventUp       = "up"       // the victim has started
	eventKill     = "kill"     // the value is the point
	eventFailed   = "failed"   // from here on, the value is a message ID
	eventStored   = "stored"   // the journal has committed a copy
	eventFinished = "finished" // handled successfully, or read from the dead letters
)

// service is the configuration of the child process.
type service struct {
	Source     source
	FilePlugin host.Plugin
	Dir        string

	Victim core.Party
	Points []point // one for each remaining kill
	Seed   uint64
}

func (s *service) openJournal() (*journal.Journal, error) {
	return journal.Open(filepath.Join(s.Dir, "retries.db"))
}

func (s *service) deadLetters(h *host.Host) *host.Endpoint {
	return h.Endpoint("dead", s.FilePlugin, file.Settings{Path: filepath.Join(s.Dir, "dead.ss")})
}

// newHost builds both the host that runs and the one that is explained.
func (s *service) newHost(j host.BatchJournal, k *killer, log slog.Handler) *host.Host {
	h := host.New(append(patientOptions(log), host.WithJournal(killingJournal{j, k}),
		host.WithRestartBackoff(time.Millisecond, 20*time.Millisecond), host.WithBreaker(10*killsPerRound, time.Minute))...)
	in := h.Endpoint("source", s.Source.Plugin, s.Source.Settings)
	handle := func(_ context.Context, m *host.Message[int]) error {
		k.reach(beforeHandler)
		err := scriptOf(m.Value).result(m.Attempt())
		if err == nil {
			k.report(eventFinished, m.Value)
		} else {
			k.report(eventFailed, m.Value)
		}
		k.reach(afterHandler)
		k.reach(anyTime)
		return err
	}
	host.Handle(in.Subscription(s.Source.Topic, host.Options(s.Source.Options)), handle,
		host.Workers(4), host.MaxAttempts(maxAttempts), host.DeadLetterTo(s.deadLetters(h).To("dead")))
	return h
}

// patientOptions keep a host from mistaking a slow machine for a hung plugin.
func patientOptions(log slog.Handler) []host.Option {
	return []host.Option{
		host.WithLogger(slog.New(log)), host.WithStartLimit(waittest.Timeout), host.WithHeartbeat(waittest.Timeout, 2),
	}
}

// runService runs until it is killed, or until it is idle after SIGTERM.
func runService(config string) error {
	var s service
	if err := json.Unmarshal([]byte(config), &s); err != nil {
		return err
	}
	j, err := s.openJournal()
	if err != nil {
		return err
	}
	defer j.Close()
	k := newKiller(&s, os.NewFile(3, "events"))
	h := s.newHost(j, k, slog.NewJSONHandler(k, nil))

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	go func() {
		if h.WaitReady(ctx) != nil {
			return
		}
		k.report(eventReady, 0)
		<-term
		// This outlasts the round's own timeout, so a journal that never empties fails the test.
		waittest.Within(2*waittest.Timeout, func() bool {
			health := h.Health()
			return health.Waiting+health.Parked == 0 && health.Endpoints[0].Subscriptions[0].Counters.InWork == 0
		})
		stop()
	}()
	if err := h.Run(ctx); err != nil {
		return fmt.Errorf("run service: %w", err)
	}
	return nil
}
