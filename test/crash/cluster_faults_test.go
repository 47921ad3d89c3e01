// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"
)

var faultRounds = flag.Int("faults", 0, "random rounds of faults for replicas on PostgreSQL, after the fixed ones")

// freezeTime outlasts a replica's lease.
const freezeTime = 13 * time.Second

// A fault strikes one replica or the database.
type fault struct {
	kind   faultKind
	trap   trap
	outage time.Duration // of the database
}

type faultKind string

const (
	kill faultKind = "kill" // permanently; a new replica takes its place
	// A frozen host's plugin stays connected, so Pulsar leaves its keys and unacked messages with
	// it. Only its claims and locks move.
	freeze faultKind = "freeze"
	// cutOff also kills the plugin, as if the broker had timed out. The keys and messages move too,
	// and the host wakes up with work that others have done.
	cutOff  faultKind = "cut off"
	restart faultKind = "restart PostgreSQL" // without a checkpoint
)

func (f fault) String() string {
	if f.kind == restart {
		return fmt.Sprint(f.kind, " after ", f.outage)
	}
	return fmt.Sprint(f.kind, " ", f.trap)
}

// schedule returns rounds of faults. Those of one round overlap.
func schedule() [][]fault {
	rounds := [][]fault{{{kind: freeze, trap: inInbox}, {kind: kill, trap: inRetry}}, {{kind: restart}}}
	random := rand.New(rand.NewPCG(*seed, 0))
	var deck []fault // so that every pair of kind and trap comes up before any repeats
	for range *faultRounds {
		var round []fault
		for range 1 + random.IntN(2) {
			if len(deck) == 0 {
				for _, t := range []trap{inRetry, inInbox, beforeAdding, afterAdding, afterClaimed, beforeResult, inRelay} {
					deck = append(deck, fault{kind: kill, trap: t}, fault{kind: freeze, trap: t}, fault{kind: cutOff, trap: t})
				}
				random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
			}
			round, deck = append(round, deck[0]), deck[1:]
		}
		crash := fault{kind: restart, outage: []time.Duration{0, 3 * time.Second, freezeTime}[random.IntN(3)]}
		switch random.IntN(4) {
		case 0:
			round = append(round, crash)
		case 1:
			rounds = append(rounds, []fault{crash})
		}
		rounds = append(rounds, round)
	}
	return rounds
}

func TestGuaranteesHoldOnPostgreSQL(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	stopLoad := c.startLoad()
	defer stopLoad()
	c.await("the load", func() bool { return c.jobs.ranked >= fewMessages && len(c.books.received) >= fewMessages })
	counts := map[faultKind]int{}
	for _, round := range schedule() {
		fmt.Fprintln(c.log, "faults:", round)
		var victims []*member
		for _, f := range round {
			counts[f.kind]++
			if f.kind == restart {
				c.restartDatabase(f.outage)
			} else {
				victims = append(victims, c.strike(f))
			}
		}
		c.recover(victims)
		c.catchUp()
	}
	stopLoad()
	c.drain()
	c.stop()
	t.Logf("PostgreSQL, seed %d: %d replicas killed, %d frozen, %d frozen and cut off; %d database restarts",
		*seed, counts[kill], counts[freeze], counts[cutOff], counts[restart])
	t.Logf("takeover (target 15s): claims released after %s; an interrupted retry ran again after %s",
		c.takeover.summary(c.takeover.claims), c.takeover.summary(c.takeover.retries))
	c.audit()
}

// replicaPID is the process ID of a row in longshore.replicas.
const replicaPID = "substring(convert_from(member, 'UTF8')::json->>'name' FROM '[0-9]+$')::int"

// strike kills or freezes a replica, and times its takeover in the background.
func (c *cluster) strike(f fault) (victim *member) {
	c.t.Helper()
	signal := syscall.SIGSTOP
	if f.kind == kill {
		signal = syscall.SIGKILL
	}
	if f.trap == inRelay {
		victim = c.relay()
		check(c.t, victim.process.Signal(signal))
		c.locked(func() { victim.struck = time.Now() })
	} else {
		c.locked(func() { c.trapped = nil })
		check(c.t, os.WriteFile(f.trap.file(c.config.Dir, signal), nil, 0o600))
		c.await(f.String(), func() bool { victim = c.trapped; return victim != nil })
	}
	var struck time.Time
	c.locked(func() {
		c.jobs.record(eventKill, 0)
		if struck = victim.struck; f.kind == cutOff {
			check(c.t, syscall.Kill(victim.plugin, syscall.SIGKILL))
		}
	})
	fmt.Fprintln(c.log, struck.Format(time.RFC3339Nano), f, "struck replica", victim.process.Pid)
	c.tasks.Go(func() {
		if err := c.poll("SELECT NOT EXISTS (SELECT FROM longshore.replicas WHERE "+replicaPID+" = $1)", victim.process.Pid); err != nil {
			c.cancel(err)
		}
		c.locked(func() {
			victim.takenOver = true
			c.takeover.claims = append(c.takeover.claims, span{struck, time.Now()})
		})
	})
	if f.kind == kill {
		c.start(1)
	}
	return victim
}

// relay waits until a healthy replica publishes the outbox, and returns it.
func (c *cluster) relay() (m *member) {
	c.t.Helper()
	c.await("a relay", func() bool {
		var pid int
		err := c.pool.QueryRow(c.ctx, "SELECT "+replicaPID+" FROM longshore.relays JOIN longshore.replicas ON id = owner").Scan(&pid)
		m = c.members[pid]
		return err == nil && m.struck.IsZero()
	})
	return m
}

func (c *cluster) restartDatabase(outage time.Duration) {
	c.t.Helper()
	stopped := time.Now()
	c.server.Stop()
	time.Sleep(outage)
	c.server.Start(c.t)
	c.locked(func() {
		c.jobs.record(eventKill, 0)
		c.takeover.outages = append(c.takeover.outages, span{stopped, time.Now()})
	})
}

// recover wakes the frozen victims once they are taken over, and waits until all replicas have a lease.
func (c *cluster) recover(victims []*member) {
	c.t.Helper()
	for _, m := range victims {
		c.await("a takeover", func() bool {
			return m.takenOver && !m.retrying && (m.exited || time.Since(m.struck) >= freezeTime)
		})
		c.locked(func() {
			if m.struck, m.takenOver = (time.Time{}), false; !m.exited {
				check(c.t, m.process.Signal(syscall.SIGCONT))
			}
		})
	}
	var now time.Time
	c.await("the database", func() bool { return c.pool.QueryRow(c.ctx, "SELECT now()").Scan(&now) == nil })
	check(c.t, c.poll("SELECT count(*) = $1 FROM longshore.replicas WHERE NOT dead AND seen > $2", replicas, now))
}

type span struct{ from, to time.Time }

// takeovers holds times that start when a replica is killed or frozen.
type takeovers struct {
	claims  []span // until its claims, locks and relay are released
	retries []span // until another replica runs the retry that it was handling
	outages []span // of the database
}

// summary leaves out the takeovers that an outage has delayed.
func (t *takeovers) summary(spans []span) string {
	var times []time.Duration
	for _, s := range spans {
		if !slices.ContainsFunc(t.outages, func(o span) bool { return o.from.Before(s.to) && s.from.Before(o.to) }) {
			times = append(times, s.to.Sub(s.from).Round(100*time.Millisecond))
		}
	}
	if slices.Sort(times); len(times) == 0 {
		return "no measured time"
	}
	return fmt.Sprintf("a median of %v and at most %v (%d times)", times[len(times)/2], times[len(times)-1], len(times))
}
