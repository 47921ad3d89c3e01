// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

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

	"github.com/longshore-go/longshore/internal/testkit/history"
)

var faultRounds = flag.Int("faults", 0, "random faults for replicas on PostgreSQL and for consumer groups, after the fixed ones")

const (
	pastLease    = 13 * time.Second // longer than a replica's lease
	pastTimeouts = 35 * time.Second // longer than the timeouts of the host's journal calls
)

// A fault affects one replica or the database.
type fault struct {
	kind  faultKind
	trap  trap
	lasts time.Duration // the minimum duration
}

type faultKind string

const (
	// A new replica takes the place of one that is killed or shut down.
	kill     faultKind = "kill"
	shutDown faultKind = "shut down"
	// freeze suspends the host. Its plugin stays connected, so Pulsar does not reassign its keys or messages.
	// Other replicas take over only its journal claims and locks, and its leases on the postgres transport.
	freeze faultKind = "freeze"
	// cutOff suspends the host and kills its plugin, as if the broker connection had timed out. Its keys and
	// messages move to other replicas, so the host resumes with messages that have already been handled.
	cutOff faultKind = "cut off"
	// isolate stalls a running replica's database connections, so its statements arrive late.
	isolate faultKind = "isolate"
	restart faultKind = "restart" // crashes and restarts PostgreSQL
)

func (f fault) String() string { return fmt.Sprint(f.kind, " ", f.trap, " ", f.lasts) }

func (f fault) ends() bool { return f.kind == kill || f.kind == shutDown }

// event returns the kind of history event that marks the start of the fault.
func (f fault) event() history.Kind {
	switch f.kind {
	case kill:
		return history.Killed
	case freeze, cutOff:
		return history.Frozen
	default:
		return history.Note
	}
}

// schedule returns rounds of faults. The faults within a round overlap.
func schedule() [][]fault {
	rounds := [][]fault{{{freeze, inInbox, pastLease}, {kill, inRetry, 0}}, {{kind: restart}}}
	random := rand.New(rand.NewPCG(*seed, 0))
	oneOf := func(d ...time.Duration) time.Duration { return d[random.IntN(len(d))] }
	var deck []fault // all combinations of kind and trap, shuffled; each is used once before any repeats
	for range *faultRounds {
		if len(deck) < 2 {
			for _, t := range []trap{inRetry, inInbox, beforeAdding, afterAdding, afterClaimed, beforeResult, inRelay} {
				deck = append(deck, fault{kill, t, 0}, fault{shutDown, t, 0}, fault{freeze, t, pastLease}, fault{cutOff, t, pastLease},
					fault{isolate, t, oneOf(pastLease, pastLease, pastTimeouts)})
			}
			random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		round := slices.Clone(deck[:min(2, 1+random.IntN(4))])
		deck = deck[len(round):]
		crash := fault{kind: restart, lasts: oneOf(0, 3*time.Second, pastLease)}
		switch random.IntN(5) {
		case 0:
			round = append(round, crash)
		case 1:
			rounds = append(rounds, []fault{crash})
		}
		rounds = append(rounds, round)
	}
	return rounds
}

func TestGuaranteesHoldOnPostgreSQL(t *testing.T) { testReplicas(t, onPulsar) }

func TestReplicasTakeOverOnPostgresQueue(t *testing.T) { testReplicas(t, onPostgresQueue) }

func testReplicas(t *testing.T, newBroker func(*cluster) clusterBroker) {
	t.Parallel()
	c := newCluster(t, newBroker)
	stopLoad := c.startLoad()
	defer stopLoad()
	c.await("the load", func() bool { return c.jobs.finishedTotal >= fewMessages && c.receipts >= fewMessages })
	counts := map[faultKind]int{}
	for _, round := range schedule() {
		fmt.Fprintln(c.log, "faults:", round)
		var victims []*member
		for _, f := range round {
			counts[f.kind]++
			if f.kind == restart {
				c.restartDatabase(f.lasts)
			} else {
				victims = append(victims, c.injectFault(f))
			}
			c.probeKeys()
		}
		c.recover(victims)
		c.catchUp()
	}
	stopLoad()
	c.drain()
	c.stop()
	t.Logf("PostgreSQL with %s, seed %d: %d replicas killed, %d shut down, %d frozen, %d frozen and cut off, %d isolated; %d database restarts",
		c.config.Plugin.Name, *seed, counts[kill], counts[shutDown], counts[freeze], counts[cutOff], counts[isolate], counts[restart])
	t.Logf("takeover (target 15s): claims released after %s; an interrupted retry ran again after %s",
		c.takeover.summary(c.takeover.claims), c.takeover.summary(c.takeover.retries))
	c.audit()
}

// replicaPID is the process ID of a row in longshore.replicas.
const replicaPID = "substring(convert_from(member, 'UTF8')::json->>'name' FROM '[0-9]+$')::int"

// injectFault applies a fault to a replica, and times the takeover in the background.
func (c *cluster) injectFault(f fault) (victim *member) {
	c.t.Helper()
	signal := map[faultKind]syscall.Signal{kill: syscall.SIGKILL, freeze: syscall.SIGSTOP, cutOff: syscall.SIGSTOP}[f.kind]
	c.locked(func() { c.fault, c.trapped = f, nil })
	if f.trap == inRelay {
		victim = c.relay()
		check(c.t, victim.process.Signal(signal))
		c.locked(func() { c.record(victim, eventKill, 0) })
	} else {
		check(c.t, os.WriteFile(f.trap.file(c.config.Dir, signal), nil, 0o600))
		c.await(f.String(), func() bool { victim = c.trapped; return victim != nil })
	}
	check(c.t, os.WriteFile(victimFile(c.config.Dir, victim.process.Pid), nil, 0o600))
	var struck time.Time
	c.locked(func() {
		struck, victim.fault = victim.struck, f
		switch f.kind {
		case cutOff:
			check(c.t, syscall.Kill(victim.plugin, syscall.SIGKILL))
		case isolate:
			victim.network.Stall()
			check(c.t, victim.process.Signal(syscall.SIGCONT))
		case shutDown:
			check(c.t, victim.process.Signal(syscall.SIGTERM))
			_ = victim.process.Signal(syscall.SIGCONT) // fails if the replica has already exited
		default:
		}
	})
	fmt.Fprintln(c.log, struck.Format(time.RFC3339Nano), f, "struck replica", victim.process.Pid)
	c.tasks.Go(func() {
		if err := c.poll("SELECT NOT EXISTS (SELECT FROM longshore.replicas WHERE "+replicaPID+" = $1)", victim.process.Pid); err != nil {
			c.cancel(err)
		}
		c.locked(func() {
			victim.takenOver = true
			if f.kind != shutDown {
				c.takeover.claims = append(c.takeover.claims, span{struck, time.Now()})
			}
		})
	})
	if f.ends() {
		c.start(1)
	}
	return victim
}

// relay waits until a healthy replica is the outbox relay, and returns it.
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
	c.locked(func() { c.addFault(history.Note, 0, "database crashed") })
	c.server.Stop()
	time.Sleep(outage)
	c.server.Start(c.t)
	c.locked(func() {
		c.addFault(history.Note, 0, "database restarted")
		c.takeover.outages = append(c.takeover.outages, span{stopped, time.Now()})
	})
}

// recover ends each fault once other replicas have taken over the victim's work. It then waits until all
// replicas have a lease.
func (c *cluster) recover(victims []*member) {
	c.t.Helper()
	for _, m := range victims {
		c.await("a takeover", func() bool {
			return m.takenOver && !m.retrying && m.exited == m.fault.ends() && time.Since(m.struck) >= m.fault.lasts
		})
		c.locked(func() {
			m.network.Resume()
			check(c.t, os.Remove(victimFile(c.config.Dir, m.process.Pid)))
			if m.fault.event() == history.Frozen {
				c.addFault(history.Thawed, m.process.Pid, "")
			} else if !m.exited {
				c.addFault(history.Note, m.process.Pid, "reconnected")
			}
			if !m.exited {
				m.fault, m.struck, m.takenOver = fault{}, time.Time{}, false
				check(c.t, m.process.Signal(syscall.SIGCONT))
			}
		})
	}
	var now time.Time
	c.await("the database", func() bool { return c.pool.QueryRow(c.ctx, "SELECT now()").Scan(&now) == nil })
	check(c.t, c.poll("SELECT count(*) = $1 FROM longshore.replicas WHERE NOT dead AND seen > $2", replicas, now))
}

type span struct{ from, to time.Time }

// takeovers records how long other replicas took to take over, measured from the start of each fault.
type takeovers struct {
	claims  []span // until the victim's claims, locks and relay role are released
	retries []span // until another replica runs the retry that the victim was handling
	outages []span // database outages
}

// summary describes the durations of spans, excluding those that overlap a database outage.
func (t *takeovers) summary(spans []span) string {
	var times []time.Duration
	for _, s := range spans {
		if !slices.ContainsFunc(t.outages, func(o span) bool { return o.from.Before(s.to) && s.from.Before(o.to) }) {
			times = append(times, s.to.Sub(s.from).Round(100*time.Millisecond))
		}
	}
	slices.Sort(times)
	if len(times) == 0 {
		return "no measured time"
	}
	return fmt.Sprintf("a median of %v and at most %v (n=%d)", times[len(times)/2], times[len(times)-1], len(times))
}
