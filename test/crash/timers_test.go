// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var timerCount = flag.Int("timers", 1000, "named messages that two replicas try to cancel; a multiple of 200")

const (
	seriesLength = 20
	timerGap     = 20 * time.Millisecond // the time between two timers of a series
	// openSeries is the maximum number of unfinished series of timers. It keeps cancels on time on a slow machine.
	openSeries = 16
	// A replica is killed after each tenth of the timers, up to timerKills times. The takeovers
	// then happen while there is still load.
	timerKills = 6

	// plainTopic receives every timer except the first of each series. No replica subscribes to it.
	plainTopic = "timers.plain"
	// lastMessage is the ID that marks the end of the broker's stream.
	lastMessage = -1
)

// cancelFunc names one of the three functions that cancel a scheduled message.
type cancelFunc string

const (
	alone         cancelFunc = "CancelScheduled"
	inTransaction cancelFunc = "CancelScheduledTx"
	inHandler     cancelFunc = "CancelScheduledWith"
)

var cancelFuncs = []cancelFunc{alone, inTransaction, inHandler}

func (w cancelFunc) topic() string { return "timers." + string(w) }

// A timer is a named scheduled message. When the first timer of a series arrives, its handler cancels the whole
// series. That is always too late for the first timer, and always in time for the last, which is due after the
// test. The timers in between race with their cancels.
type timer struct {
	ID  int
	Due time.Time
}

func (t timer) name() string           { return fmt.Sprint("timer-", t.ID) }
func (t timer) cancelFunc() cancelFunc { return cancelFuncs[t.ID/seriesLength%len(cancelFuncs)] }
func (t timer) isDistant() bool        { return t.ID%seriesLength == seriesLength-1 }

// series returns the series that starts with t.
func (t timer) series() []timer {
	series := make([]timer, seriesLength)
	for i := range series {
		series[i] = timer{t.ID + i, t.Due.Add(time.Duration(i) * timerGap)}
	}
	series[seriesLength-1].Due = t.Due.Add(24 * time.Hour)
	return series
}

// timerRace schedules timers, runs two replicas that cancel them, and records which timers reach the broker.
type timerRace struct {
	t        *testing.T
	pool     *pgxpool.Pool
	journal  *pgjournal.Journal // the test's own connection to the journal; no host uses it
	replicas [2]*daemon.Server
	sender   *host.Publisher[timer]
	timers   []timer // by ID

	mu       sync.Mutex
	arrivals map[int][]time.Time // the times at which the broker received each timer, by ID
}

func TestCancelsAgreeWithDeliveriesOnPostgreSQL(t *testing.T) {
	t.Parallel()
	r := newTimerRace(t)
	for kill := range timerKills {
		r.schedule(*timerCount / 10)
		victim := r.replicas[kill%len(r.replicas)]
		r.wantRunning(victim)
		victim.Process.Kill()
		check(t, victim.Start())
	}
	r.schedule(*timerCount - len(r.timers))
	r.drain()
	r.audit()
}

func newTimerRace(t *testing.T) *timerRace {
	config := replica{
		Plugin:   plugin(t, "nats"),
		Settings: object{"url": daemon.Start(t, natsbroker.Config{}.Setup).URL, "auto_create": true},
		Database: postgres.New(t, "fsync=off").Database(t),
		Dir:      tempdir.Short(t),
	}
	r := &timerRace{t: t, pool: postgres.Pool(t, config.Database), arrivals: make(map[int][]time.Time)}
	_, err := r.pool.Exec(t.Context(), answersSchema)
	check(t, err)
	r.journal, err = pgjournal.Open(t.Context(), r.pool, serviceName)
	check(t, err)
	t.Cleanup(func() { check(t, r.journal.Close(context.Background())) })
	r.startPeer(config)

	encoded, err := json.Marshal(config)
	check(t, err)
	for i := range r.replicas {
		r.replicas[i] = daemon.Start(t, func(s *daemon.Server) error {
			s.Ready = s.HasLogged(cancellerReady)
			s.Command = func() *exec.Cmd {
				cmd := exec.Command(os.Args[0])
				cmd.Env = childEnv(cancellerEnv, encoded, config.Dir)
				return cmd
			}
			return nil
		})
	}
	return r
}

func (r *timerRace) startPeer(config replica) {
	h := host.New(observerOptions()...)
	e := h.Endpoint("peer", config.Plugin, config.Settings)
	r.sender = host.To[timer](h, e.To(plainTopic))
	// Prevent redeliveries, which could arrive after the end marker or count as duplicates.
	options := host.Options(object{"group": "peer", "ack_wait": "1h"})
	host.Handle(e.Subscription("timers.*", options), func(_ context.Context, m *host.Message[timer]) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.arrivals[m.Value.ID] = append(r.arrivals[m.Value.ID], m.Published())
		return nil
	})
	stopped := make(chan error, 1)
	go func() { stopped <- h.Run(r.t.Context()) }()
	r.t.Cleanup(func() { check(r.t, <-stopped) })
	check(r.t, h.WaitReady(r.t.Context()))
}

// schedule adds n timers, and returns while some are still pending. It does not wait for earlier
// timers, which a kill may have delayed.
func (r *timerRace) schedule(n int) {
	ctx, from := r.t.Context(), len(r.timers)
	for added := range n / seriesLength {
		waittest.Count(r.t, "finished series", added-openSeries, func() int { return r.finishedSeries(from) })
		series := timer{len(r.timers), time.Now().Add(5 * timerGap)}.series()
		check(r.t, pgx.BeginFunc(ctx, r.pool, func(tx pgx.Tx) error {
			to := core.Destination{Endpoint: "source", Name: series[0].cancelFunc().topic()}
			for _, t := range series {
				if err := host.PublishTx(ctx, r.journal.Tx(tx), to, t, host.WithSendAt(t.Due), host.WithScheduleName(t.name())); err != nil {
					return err
				}
				to.Name = plainTopic
			}
			return nil
		}))
		r.timers = append(r.timers, series...)
	}
}

// finishedSeries counts the series whose last timer has a cancel result. It ignores timers below the given ID.
func (r *timerRace) finishedSeries(from int) int {
	return r.count("SELECT count(DISTINCT timer) FROM answers WHERE timer >= $1 AND (timer + 1) % $2 = 0 AND cancelled IS NOT NULL", from, seriesLength)
}

func (r *timerRace) count(query string, args ...any) (n int) {
	check(r.t, r.pool.QueryRow(r.t.Context(), query, args...).Scan(&n))
	return n
}

func (r *timerRace) wantRunning(replica *daemon.Server) {
	select {
	case <-replica.Process.Exited():
		r.t.Fatal("a replica has exited by itself")
	default:
	}
}

// drain waits until the journal has nothing left to publish, and the peer has received every message.
func (r *timerRace) drain() {
	waittest.Count(r.t, "finished series", *timerCount/seriesLength, func() int { return r.finishedSeries(0) })
	waittest.Until(r.t, "the journal is empty", func() bool {
		return r.count("SELECT (SELECT count(*) FROM longshore.scheduled) + (SELECT count(*) FROM longshore.entries)") == 0
	})
	for _, replica := range r.replicas {
		r.wantRunning(replica)
		check(r.t, replica.Process.Stop())
	}
	_, err := r.sender.Publish(r.t.Context(), timer{ID: lastMessage})
	check(r.t, err)
	waittest.Until(r.t, "the peer has the last message", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.arrivals[lastMessage]) > 0
	})
}

// answers counts the cancel results of one timer. There are several if a kill made a handler run again.
type answers struct {
	Won, TooLate int
	Begun        int // the number of cancels started outside a transaction
}

// missing reports whether a kill has lost a cancel's result.
func (a answers) missing() bool { return a.Begun > a.Won+a.TooLate }

// audit compares each timer's cancel results with the messages that the broker received.
func (r *timerRace) audit() {
	const query = `SELECT count(*) FILTER (WHERE cancelled), count(*) FILTER (WHERE NOT cancelled), count(*) FILTER (WHERE cancelled IS NULL)
		FROM answers GROUP BY timer ORDER BY timer`
	rows, _ := r.pool.Query(r.t.Context(), query) // CollectRows returns the error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[answers])
	check(r.t, err)
	if len(all) != *timerCount {
		r.t.Fatalf("%d timers have an answer, want %d", len(all), *timerCount)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	outcomes := make(map[cancelFunc]map[string]int)
	for _, w := range cancelFuncs {
		outcomes[w] = make(map[string]int)
	}
	for id, t := range r.timers {
		outcome, ok := t.outcome(all[id], r.arrivals[id])
		outcomes[t.cancelFunc()][outcome]++
		if !ok && outcomes[t.cancelFunc()][outcome] <= 3 {
			r.t.Errorf("%s, due at %v, was %s: %s answered %+v, and it arrived at %v", t.name(), t.Due, outcome, t.cancelFunc(), all[id], r.arrivals[id])
		}
	}
	for _, w := range cancelFuncs {
		r.t.Logf("%s, through %d kills: %v", w, timerKills, outcomes[w])
	}
}

// outcome describes what happened to a timer, and reports whether that is allowed.
func (t timer) outcome(a answers, arrivals []time.Time) (outcome string, ok bool) {
	switch sent := len(arrivals) > 0; {
	case a.Won > 1:
		return "cancelled twice", false
	case sent && a.Won > 0:
		return "sent although cancelled", false
	case sent && arrivals[0].Before(t.Due):
		return "sent early", false
	case len(arrivals) > 1:
		return "sent more than once", true
	case sent:
		return "sent", true
	case a.Won > 0 && t.isDistant():
		return "cancelled early", true
	case a.Won > 0:
		return "cancelled when due", true
	case a.missing():
		return "cancelled without an answer", true
	default:
		return "lost", false
	}
}
