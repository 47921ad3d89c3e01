// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/hostlink"
)

// sourceLimit is how many messages a default Mosquitto keeps for a client.
const sourceLimit = 2000

// sensors runs hosts on a source that drops its overflow. Its messages are numbers, which take turns among ten keys.
type sensors struct {
	t       *testing.T
	queues  *rig.Queues
	journal host.Journal
	padding int
	sent    int

	mu      sync.Mutex
	handled []int
}

// sensorHost is one run of a host.
type sensorHost struct {
	*rig.Service
	readings *host.Subscription
}

func newSensors(t *testing.T) *sensors {
	s := &sensors{t: t, queues: rig.NewQueues(), journal: rig.OpenSQLite(t)}
	s.queues.Source, s.queues.Publishing.Drops = hosttest.Session(), true
	return s
}

func (s *sensors) declare() sensorHost {
	service := rig.NewService(s.t, host.WithJournal(s.journal))
	return sensorHost{service, rig.Attach(service.Host, "in", s.queues).Subscription("readings")}
}

// start runs a host. A message counts as handled once work has returned nil for its number.
func (s *sensors) start(work func(n int) error, rules ...host.Rule) sensorHost {
	h := s.declare()
	host.Handle(h.readings, func(_ context.Context, m *rig.RawMessage) error {
		err := work(numberIn(m.Value))
		if err == nil {
			s.record(m)
		}
		return err
	}, rules...)
	h.Serve(s.t)
	return h
}

func numberIn(payload []byte) int {
	n, _ := strconv.Atoi(string(bytes.TrimSpace(payload)))
	return n
}

func (s *sensors) record(m *rig.RawMessage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handled = append(s.handled, numberIn(m.Value))
}

func (s *sensors) recordBatch(_ context.Context, batch []*rig.RawMessage) []error {
	for _, m := range batch {
		s.record(m)
	}
	return make([]error, len(batch))
}

func (s *sensors) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.handled)
}

func lasts(d time.Duration) func(int) error {
	return func(int) error {
		time.Sleep(d)
		return nil
	}
}

// send sends n messages, ten at a time, and fails the test if the source would drop one.
func (s *sensors) send(n, perSecond int) {
	s.t.Helper()
	for i := range n {
		headers := core.Headers{{Name: "partition-key", Value: fmt.Append(nil, s.sent%10)}}
		s.queues.Take(core.Message{Name: "readings", Payload: fmt.Appendf(nil, "%-*d", s.padding, s.sent), Headers: headers}, nil)
		s.sent++
		if i%10 == 9 {
			time.Sleep(10 * time.Second / time.Duration(perSecond))
		}
		if i%100 == 99 && s.queues.Publishing.Drops && s.atSource() > sourceLimit {
			s.t.Fatalf("the source overflows at message %d", s.sent)
		}
	}
	synctest.Wait()
}

// atSource returns how many messages count against the source's limit.
func (s *sensors) atSource() int {
	if s.queues.Source.Ack != core.AckNone {
		return len(s.queues.Left("readings"))
	}
	s.queues.Mu.Lock()
	defer s.queues.Mu.Unlock()
	return sourceLimit/2 + len(s.queues.Queue("readings").Ready) // assume a full window
}

func (s *sensors) stored() (entries int) {
	stats, err := s.journal.LocalStats(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	for _, subscription := range stats {
		entries += subscription.Waiting
	}
	return entries
}

// expectAll checks that each message has been handled once, and in order among those with the same remainder.
func (s *sensors) expectAll(divisor int) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	count := make([]int, divisor)
	for _, n := range s.handled {
		if want := count[n%divisor]*divisor + n%divisor; n != want {
			s.t.Fatalf("message %d was handled in place of %d", n, want)
		}
		count[n%divisor]++
	}
	if len(s.handled) != s.sent || s.stored() > 0 {
		s.t.Errorf("handled %d of %d messages, and the journal still has %d", len(s.handled), s.sent, s.stored())
	}
}

// orderings has the rules under which order is promised, with the argument for expectAll.
var orderings = map[string]struct {
	rules   []host.Rule
	divisor int
}{
	"one worker":      {nil, 1},
	"AllowReordering": {[]host.Rule{host.Workers(4), host.ByKey(), host.AllowReordering()}, 10},
	"KeepOrder":       {[]host.Rule{host.Workers(4), host.ByKey(), host.KeepOrder()}, 10},
}

func TestBurstWaitsInTheJournalAndRunsInOrder(t *testing.T) {
	for name, tt := range orderings {
		for sourceName, source := range map[string]core.Capabilities{"acks": hosttest.Session(), "no acks": hosttest.Stream()} {
			t.Run(name+"/"+sourceName, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newSensors(t)
					s.queues.Source = source
					s.start(lasts(5*time.Millisecond), tt.rules...)
					s.send(3000, 4000)
					s.send(100, 50)
					time.Sleep(20 * time.Second)
					s.expectAll(tt.divisor)
				})
			})
		}
	}
}

func TestRestOfABurstFollowsThePileOfItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSensors(t)
		s.start(lasts(20*time.Millisecond), host.Workers(16), host.ByKey(), host.AllowReordering())
		s.send(700, 10_000)
		time.Sleep(10 * time.Second)
		s.expectAll(10)
	})
}

func TestBurstWaitsInTheJournalForABatchHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSensors(t)
		h, calls := s.declare(), 0
		host.HandleBatch(h.readings, 100, time.Second, func(ctx context.Context, batch []*rig.RawMessage) []error {
			calls++
			time.Sleep(time.Second)
			return s.recordBatch(ctx, batch)
		})
		h.Serve(t)
		s.send(3000, 4000)
		time.Sleep(time.Minute)
		s.expectAll(1)
		if calls > 32 {
			t.Errorf("3,000 messages took %d calls, want full batches", calls)
		}
	})
}

func TestLargeMessagesWaitInTheJournalOnceTheyFillAQuarterOfTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSensors(t)
		s.padding = 300_000
		s.start(lasts(2 * time.Second))
		s.send(25, 1000)
		time.Sleep(time.Second)
		if n := s.atSource(); n > 7 {
			t.Errorf("the source has %d messages, want the running one and under 2 MiB", n)
		}
		time.Sleep(time.Minute)
		s.expectAll(1)
	})
}

func TestMessagesStayOutOfTheJournal(t *testing.T) {
	for name, tt := range map[string]struct {
		work   time.Duration
		change func(*rig.Queues)
	}{
		"if the handler is quick": {50 * time.Microsecond, func(*rig.Queues) {}},
		"if the broker keeps them": {10 * time.Millisecond, func(q *rig.Queues) {
			q.Publishing.Drops = false
		}},
		"if their senders wait": {10 * time.Millisecond, func(q *rig.Queues) {
			q.Source, q.Publishing.Drops, q.SharedQueue = hosttest.Stream(), false, true
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSensors(t)
				tt.change(s.queues)
				h := s.start(lasts(tt.work))
				s.send(sourceLimit, 1e6)
				time.Sleep(time.Minute)
				s.expectAll(1)
				if c := h.Health().Endpoints[0].Subscriptions[0].Counters; c.Received != sourceLimit {
					t.Errorf("got %+v, want one delivery of each message", c)
				}
			})
		})
	}
}

func TestJournalEmptiesUnderNineTenthsOfTheHandlersRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSensors(t)
		s.start(lasts(time.Millisecond))
		s.send(1000, 4000)
		s.send(9000, 900)
		if n := s.stored(); n > 0 || s.atSource() > 100 {
			t.Errorf("the journal has %d messages and the source %d, want both about empty", n, s.atSource())
		}
		time.Sleep(time.Second)
		s.expectAll(1)
	})
}

func TestPauseStoresWhatTheSourceWouldDrop(t *testing.T) {
	for name, tt := range orderings {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSensors(t)
				h := s.start(lasts(5*time.Millisecond), tt.rules...)
				s.send(600, 4000)
				time.Sleep(300 * time.Millisecond)
				h.readings.Pause()
				time.Sleep(time.Second)
				before := s.count()
				s.send(2500, 1000)
				if s.count() != before {
					t.Errorf("%d messages ran during the pause", s.count()-before)
				}
				h.readings.Resume()
				time.Sleep(20 * time.Second)
				s.expectAll(tt.divisor)
			})
		})
	}
}

func TestShortPauseKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, release := newSensors(t), make(chan struct{})
		h := s.start(func(n int) error {
			if n == 297 { // the last two of the pile are claimed by now
				<-release
			}
			return lasts(10 * time.Millisecond)(n)
		})
		s.send(300, 1e6)
		time.Sleep(10 * time.Second)
		s.send(5, 1e6)
		h.readings.Pause()
		time.Sleep(time.Millisecond)
		h.readings.Resume()
		close(release)
		time.Sleep(10 * time.Second)
		s.expectAll(1)
	})
}

func TestPausedSubscriptionStoresOnceItsEndpointConnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, upAt := newSensors(t), time.Now().Add(3*time.Second)
		s.queues.Connected = func(context.Context, []byte) error {
			if time.Now().Before(upAt) {
				return rig.Unavailable("down")
			}
			return nil
		}
		service := rig.NewService(t, host.WithJournal(s.journal))
		readings := service.Endpoint("in", host.Plugin{InProcess: s.queues, Optional: true}, nil).Subscription("readings")
		host.Handle(readings, rig.Acks)
		readings.Pause()
		service.Launch(t)
		time.Sleep(time.Minute)
		s.send(300, 1e6)
		time.Sleep(time.Second)
		if n := s.stored(); n != 300 {
			t.Errorf("the journal has %d of 300 messages", n)
		}
	})
}

func TestPauseOfLargeBatchesStoresBeforeTheSourceIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSensors(t)
		h := s.declare()
		host.HandleBatch(h.readings, 1000, time.Minute, s.recordBatch, host.Workers(4))
		h.Serve(t)
		s.send(10, 1000) // these wait in an unfinished batch
		h.readings.Pause()
		s.send(300, 1e6)
		time.Sleep(time.Second)
		if n := s.stored(); n != 310 {
			t.Errorf("the journal has %d of 310 messages", n)
		}
	})
}

func TestMessageThatStopsWithTheHostRunsBeforeTheStoredOnes(t *testing.T) {
	errFatal := errors.New("fatal")
	for name, tt := range map[string]struct {
		unfinished int
		failsFast  bool
	}{
		"cancelled":                     {0, false},
		"cancelled after being stored":  {100, false},
		"fails fast":                    {0, true},
		"fails fast after being stored": {100, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSensors(t)
				h := s.declare()
				host.Handle(h.readings, func(ctx context.Context, m *rig.RawMessage) error {
					switch {
					case numberIn(m.Value) != tt.unfinished:
						time.Sleep(20 * time.Millisecond)
						s.record(m)
						return nil
					case tt.failsFast:
						time.Sleep(time.Second)
						return errFatal
					}
					<-ctx.Done()
					return ctx.Err()
				}, host.OnError(host.Is(errFatal), host.FailFast))
				h.Serve(t)
				s.send(400, 1e6)
				time.Sleep(10 * time.Second)
				h.Stop()
				if err := <-h.Done; err == nil {
					t.Error("the host has stopped without an error")
				}
				s.start(lasts(0))
				time.Sleep(10 * time.Second)
				s.expectAll(1)
			})
		})
	}
}

// An MQTT broker limits the unacked messages of a whole connection.
func TestManyPausedSubscriptionsLeaveRoomAtTheirSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, names := newSensors(t), []string{"a", "b", "c", "d", "e"}
		service := rig.NewService(t, host.WithJournal(s.journal))
		in := rig.Attach(service.Host, "in", s.queues)
		for _, name := range names {
			subscription := in.Subscription(name)
			host.Handle(subscription, rig.Acks)
			subscription.Pause()
			s.queues.Put(name, slices.Repeat([]string{"x"}, 200)...)
		}
		service.Serve(t)
		time.Sleep(time.Second)
		if n := s.stored(); n != 1000 {
			t.Errorf("the journal has %d messages, want all 1,000", n)
		}
	})
}

func TestNewMessagesFollowTheStoredOnesAfterARestart(t *testing.T) {
	for name, tt := range orderings {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSensors(t)
				h := s.start(lasts(5*time.Millisecond), tt.rules...)
				s.send(1100, 4000)
				time.Sleep(200 * time.Millisecond)
				h.ShutDown(t)
				if s.stored() == 0 {
					t.Fatal("the shutdown has left nothing in the journal")
				}
				s.send(10, 1000)
				s.start(lasts(5*time.Millisecond), tt.rules...)
				time.Sleep(20 * time.Second)
				s.expectAll(tt.divisor)
			})
		})
	}
}

// More of them wait than the host claims at a time.
func TestStoredMessagesThatCannotSucceedHoldUpNothing(t *testing.T) {
	for name, err := range map[string]error{
		"they fail":          host.RetryAfter(time.Hour, errors.New("busy")),
		"their type is down": &hostlink.HandlerDownError{Reason: "no database", Recovered: func() bool { return false }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const broken, healthy = 2500, 600
				s := newSensors(t)
				h := s.declare()
				router := host.HandleTypes(h.readings, host.TypeFunc(func(_ context.Context, m core.Message) (string, error) {
					return strconv.FormatBool(numberIn(m.Payload) < broken), nil
				}))
				host.On(router, "true", func(context.Context, *rig.RawMessage) error { return err })
				host.On(router, "false", func(_ context.Context, m *rig.RawMessage) error {
					s.record(m)
					return nil
				})
				h.Serve(t)
				h.readings.Pause()
				s.send(broken+healthy, 2000)
				h.readings.Resume()
				time.Sleep(3 * time.Second)
				if s.count() != healthy {
					t.Errorf("%d of the %d healthy messages have run", s.count(), healthy)
				}
			})
		})
	}
}

func TestNewMessagesDoNotWaitForAJournalThatDoesNotWork(t *testing.T) {
	for name, tt := range map[string]struct {
		call memjournal.Call
		err  error
	}{
		"frozen":    {rig.AnyCall, nil},
		"down":      {rig.AnyCall, rig.ErrBroken},
		"disk full": {memjournal.CallWriteLocal, syscall.ENOSPC},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var broken rig.Blocker
				s := newSensors(t)
				s.journal = memjournal.New().Open("only", broken.Failing(tt.call, tt.err)).Alone()
				s.start(lasts(5 * time.Millisecond))
				s.send(1000, 4000)
				time.Sleep(time.Second)
				broken.Store(true)
				s.send(600, 50)
				time.Sleep(time.Second)
				s.mu.Lock()
				if !slices.Contains(s.handled, s.sent-1) {
					t.Error("the newest message has not run")
				}
				s.mu.Unlock()

				broken.Heal()
				time.Sleep(time.Minute)
				slices.Sort(s.handled)
				s.expectAll(1)
			})
		})
	}
}

func TestBurstRunsInOrderOnAJournalThatIgnoresAwaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSensors(t)
		s.journal = rig.UngroupedJournal{Journal: rig.OpenSQLite(t)}
		s.start(lasts(5 * time.Millisecond))
		s.send(2500, 4000)
		s.send(100, 50)
		time.Sleep(20 * time.Second)
		s.expectAll(1)
	})
}

func TestReplicasShareTheStoredMessagesOfOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages, work = 900, 100 * time.Millisecond
		s, db := newSensors(t), memjournal.New()
		receiving := s.queues
		for _, name := range []string{"a", "b", "c"} {
			s.journal = db.Open(name, nil)
			s.start(lasts(work))
			s.queues = rig.NewQueues()
			s.queues.Source, s.queues.Publishing = receiving.Source, receiving.Publishing
		}
		s.queues = receiving
		s.send(messages, 1000)
		time.Sleep(messages * work / 2)
		slices.Sort(s.handled)
		s.expectAll(1)
	})
}
