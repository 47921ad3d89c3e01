// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// retried is the model's state of one failed message.
type retried struct {
	key        string
	due        time.Time
	result     <-chan error
	acked      bool // the journal has stored the retry, so the original was acked
	duplicates int  // the number of restarts after the retry was published but before its row was removed
}

type model struct {
	*process
	t        *testing.T
	random   *rand.Rand
	messages []*retried
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (m *model) step() {
	switch n := m.random.IntN(10); {
	case n < 4:
		r := record(fmt.Sprint("m", len(m.messages)), pick(m.random, 0, time.Millisecond, time.Second, time.Minute))
		m.t.Logf("store %s, due in %v", r.Key, time.Until(r.Due))
		m.messages = append(m.messages, &retried{key: r.Key, due: r.Due, result: m.save(r)})
	case n < 7:
		d := pick(m.random, time.Millisecond, time.Second, 10*time.Second, 130*time.Second) // 130 s is longer than a row's lease
		m.t.Logf("wait %v", d)
		time.Sleep(d)
	case n < 9:
		disk := pick(m.random, diskWorks, diskWorks, diskFull, diskDown, diskUncertain)
		broker := pick(m.random, brokerConfirms, brokerConfirms, brokerRefuses, brokerIsSilent)
		m.t.Logf("disk %d, broker %d", disk, broker)
		m.do(func() { m.disk, m.broker = disk, broker })
	default:
		m.restart(pick(m.random, true, true, false))
	}
}

func (m *model) restart(crash bool) {
	m.t.Logf("restart, crash: %t", crash)
	if crash {
		m.crash()
	} else {
		m.shutDown()
	}
	published := m.check()
	var redelivered []*retried
	m.do(func() {
		m.disk = diskWorks // otherwise the host cannot start
		for _, r := range m.messages {
			stored := m.find(r.key) != nil
			if published[r.key] > 0 && (stored || !r.acked) {
				r.duplicates++
			}
			if !r.acked || stored && pick(m.random, true, false) { // a crash can also lose the ack
				redelivered = append(redelivered, r)
			}
		}
	})
	m.process = m.start(m.t)
	m.check() // due records are published before the broker redelivers
	for _, r := range redelivered {
		r.result = m.save(record(r.key, time.Until(r.due)))
	}
}

// check tests the invariants, and returns how often each message was published.
func (m *model) check() map[string]int {
	published, first, stored := map[string]int{}, map[string]time.Time{}, map[string]bool{}
	m.do(func() {
		for _, p := range m.published {
			published[p.Name]++
			if published[p.Name] == 1 {
				first[p.Name] = p.at
			}
		}
		for _, r := range m.rows {
			stored[r.key] = true
		}
	})
	for _, r := range m.messages {
		select {
		case err := <-r.result:
			r.acked = r.acked || err == nil
		default:
		}
		switch n := published[r.key]; {
		case r.acked && n == 0 && !stored[r.key]:
			m.t.Fatalf("%s is lost", r.key)
		case n > 1+r.duplicates:
			m.t.Fatalf("%s was published %d times, want at most %d", r.key, n, 1+r.duplicates)
		case n > 0 && first[r.key].Before(r.due):
			m.t.Fatalf("%s was published %v early", r.key, r.due.Sub(first[r.key]))
		}
	}
	return published
}

// Random stores, waits, outages and restarts must not lose a retry or publish it early.
// A retry may be duplicated only by a restart between its publish and the removal of its row.
func TestRetriesSurviveOutagesAndCrashes(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withProcess(t, func(t *testing.T, p *process) {
				m := &model{process: p, t: t, random: rand.New(rand.NewPCG(seed, 0))}
				for range 40 {
					m.step()
					m.check()
				}
				m.do(func() { m.disk, m.broker = diskWorks, brokerConfirms })
				time.Sleep(7 * time.Minute) // long enough for a publish timeout plus the longest delay of a parked record
				published := m.check()
				for _, r := range m.messages {
					if !r.acked || published[r.key] == 0 {
						t.Errorf("%s: acked %t, published %d times", r.key, r.acked, published[r.key])
					}
				}
				if s := m.Status(); !sameCounts(s, Status{}) || m.Busy() || m.Bytes() != 0 {
					t.Errorf("at the end: %+v, busy %t, %d bytes in use", s, m.Busy(), m.Bytes())
				}
			})
		})
	}
}
