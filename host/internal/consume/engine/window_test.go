// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// fullReserve is how many more messages a window can hold, so that fetches and acks go in batches.
const fullReserve = 32

// flood delivers n messages as fast as the credit allows. Without credit, it sleeps for step.
func (b *fixture) flood(n int, step time.Duration, payload string, headers ...string) {
	b.t.Helper()
	for stalled := 0; n > 0; stalled++ {
		synctest.Wait()
		switch {
		case b.p.unsettled() < int(creditOf(b.p).Messages):
			b.p.deliver(message(payload, headers...))
			n, stalled = n-1, 0
		case stalled > 100:
			b.t.Fatalf("no credit for the last %d messages", n)
		default:
			time.Sleep(step)
		}
	}
	synctest.Wait()
}

// sleeps is a handler that sleeps for the duration in the payload, and then acks.
func sleeps(d *settlement.Delivery) settlement.HandlerResult {
	took, _ := time.ParseDuration(string(d.Message.Payload))
	time.Sleep(took)
	return acks(d)
}

func TestWindowFollowsThePaceOfHandlers(t *testing.T) {
	for name, tt := range map[string]struct {
		workers int
		fixed   uint64
		takes   []time.Duration // the handler's duration in each phase
		want    uint64
	}{
		"before any message": {workers: 4, want: 4},
		"slow":               {takes: []time.Duration{time.Second}, want: 1},
		"slow workers":       {workers: 8, takes: []time.Duration{time.Second}, want: 8},
		"10 ms":              {takes: []time.Duration{10 * time.Millisecond}, want: 31},
		"too few to batch":   {workers: 16, takes: []time.Duration{time.Second}, want: 16},
		"1 ms":               {takes: []time.Duration{time.Millisecond}, want: 6 + fullReserve},
		"1 ms workers":       {workers: 4, takes: []time.Duration{time.Millisecond}, want: 24 + fullReserve},
		"fast":               {takes: []time.Duration{time.Microsecond}, want: 1024},
		"slows down":         {takes: []time.Duration{time.Microsecond, time.Second}, want: 1},
		"speeds up":          {takes: []time.Duration{time.Second, time.Microsecond}, want: 1024},
		"explicit":           {fixed: 100, takes: []time.Duration{time.Second}, want: 100},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, sleeps, func(s *setup) {
					s.o.Workers, s.o.Window.Messages = tt.workers, tt.fixed
				})
				for _, d := range tt.takes {
					b.flood(2100, 20*d, d.String())
					time.Sleep(time.Hour)
				}
				synctest.Wait()
				if got := creditOf(b.p).Messages; got != tt.want {
					t.Errorf("window %d, want %d", got, tt.want)
				}
			})
		})
	}
}

func TestWindowCoversTheRoundTripOfAcks(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		source     core.Capabilities
		roundTrips []time.Duration // the round-trip times, which the plugin cycles through
		want       uint64
	}{
		"near":         {kindA, []time.Duration{ms}, 6 + fullReserve},
		"distant":      {kindA, []time.Duration{10 * ms}, 41},
		"very distant": {kindA, []time.Duration{150 * ms}, 201},
		"with pauses":  {kindA, []time.Duration{ms, 50 * ms, 50 * ms}, 6 + fullReserve},
		"without acks": {core.Capabilities{}, []time.Duration{10 * ms}, 6},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				probes := 0
				b := newFixture(t, tt.source, sleeps, func(s *setup) {
					s.plugin = func(p *plugin) {
						p.lag = func() time.Duration { probes++; return tt.roundTrips[probes%len(tt.roundTrips)] }
					}
				})
				b.flood(1500, ms, "1ms")
				time.Sleep(time.Hour)
				synctest.Wait()
				if got := creditOf(b.p).Messages; got != tt.want {
					t.Errorf("window %d, want %d", got, tt.want)
				}
			})
		})
	}
}

func TestWindowGrowsFurtherOnlyForFastHandlersOnADistantSource(t *testing.T) {
	cumulative := core.Capabilities{Ack: core.AckCumulative, Unsettled: core.UnsettledOnRebalance}
	for name, tt := range map[string]struct {
		source    core.Capabilities
		roundTrip time.Duration
		handler   string
		want      uint64
	}{
		"distant":         {kindA, 10 * time.Millisecond, "1us", 4096},
		"slower handler":  {kindA, 10 * time.Millisecond, "1ms", 41},
		"near":            {kindA, 2 * time.Millisecond, "1us", 1024},
		"cumulative acks": {cumulative, 10 * time.Millisecond, "1us", 1024},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.source, sleeps, func(s *setup) {
					s.plugin = func(p *plugin) { p.lag = func() time.Duration { return tt.roundTrip } }
				})
				for _, burst := range []int{1, 1, 1, 1, 1, 10000} { // the single messages let the host measure the round trip
					b.flood(burst, time.Millisecond, tt.handler)
					time.Sleep(time.Second)
				}
				if got := creditOf(b.p).Messages; got != tt.want {
					t.Errorf("window %d, want %d", got, tt.want)
				}
			})
		})
	}
}

func TestWindowCoversTheLookupOfHeldKeys(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		lookups []time.Duration
		want    uint64
	}{
		"near":         {[]time.Duration{ms, ms, ms}, 8 + fullReserve},
		"distant":      {[]time.Duration{10 * ms, 10 * ms, 10 * ms}, 26 + fullReserve},
		"very distant": {[]time.Duration{time.Second, time.Second, time.Second}, 201},
		"with pauses":  {[]time.Duration{ms, time.Second, time.Second}, 8 + fullReserve},
		"slows down":   {[]time.Duration{ms, 10 * ms, 10 * ms, 10 * ms}, 26 + fullReserve},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, sleeps)
				for _, waited := range tt.lookups {
					b.consumer.lookupAnswered(waited)
				}
				b.flood(1500, ms, "1ms")
				time.Sleep(time.Hour)
				synctest.Wait()
				if got := creditOf(b.p).Messages; got != tt.want {
					t.Errorf("window %d, want %d", got, tt.want)
				}
			})
		})
	}
}

func TestAnswerMergedWithAProbeIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, acks)
		b.p.deliver(message("1"))
		synctest.Wait()
		b.p.respond(frame.SubscribeResponse{Settled: []frame.SettleResult{{First: 0, Count: 2, Status: frame.SettleStale}}})
		synctest.Wait()
		if b.consumer.Counters().Failed != 1 {
			t.Errorf("counters %+v, want the stale ack of delivery 1 as failed", b.consumer.Counters())
		}
	})
}

func TestShutdownUnderARateLimitWaitsForOneMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := rate.NewLimiter(0.2, 1)
		b := newFixture(t, kindU, acks, func(s *setup) {
			s.o.Rate = 0.2
			s.o.Pace = func(now time.Time) time.Duration {
				if limit.AllowN(now, 1) {
					return 0
				}
				return time.Second
			}
		})
		b.flood(20, time.Second, "x")
		began := time.Now()
		b.stop(t.Context())
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("shutdown took %v, want the 5s of one message", took)
		}
	})
}

func TestWindowMakesRoomBesideWaitingMessages(t *testing.T) {
	for name, tt := range map[string]struct {
		caps    core.Capabilities
		payload string
		n       int
		want    uint64
	}{
		"snoozed":                 {kindA, "snooze", 100, 102},
		"behind their key":        {kindA, "1h", 100, 101},
		"only 64 if without acks": {kindU, "1h", 64, 64},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, tt.caps, func(d *settlement.Delivery) settlement.HandlerResult {
					if tt.payload == "snooze" && d.Snoozes == 0 {
						time.Sleep(time.Second)
						return settlement.HandlerResult{Outcome: later(time.Hour), Snooze: true}
					}
					return sleeps(d)
				}, func(s *setup) {
					s.o.Workers, s.o.KeyHeader, s.o.SnoozeLimit, s.o.SnoozeTotal = 2, "key", 1, time.Hour
				})
				b.flood(tt.n, time.Second, tt.payload, "key", "hot")
				time.Sleep(10 * time.Minute)
				if got := creditOf(b.p).Messages; got != tt.want {
					t.Errorf("window %d, want %d", got, tt.want)
				}
				time.Sleep(200 * time.Hour)
			})
		})
	}
}

func TestWindowOfASlowHandlerNarrowsWhenAMessageStopsWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			result := sleeps(d)
			result.Publishes = []settlement.Publish{{To: core.Destination{Endpoint: "in", Name: "out"}, Message: d.Message}}
			return result
		})
		b.flood(2, time.Minute, "10m")
		time.Sleep(5 * time.Minute)
		if got := creditOf(b.p).Messages; got != 1 {
			t.Errorf("got a window of %d after the forward, want 1", got)
		}
		time.Sleep(time.Hour)
	})
}

func TestAcksLingerOnlyBehindABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindA, sleeps)
		b.flood(100, time.Millisecond, "100us")
		time.Sleep(time.Hour)
		unsettled := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if b.p.unsettled() != want {
				t.Errorf("%s: %d unsettled, want %d", when, b.p.unsettled(), want)
			}
		}
		b.p.deliver(message("0s"))
		unsettled("after a lone message", 0)
		backlog := slices.Repeat([]frame.Delivery{message("1s")}, 40)
		backlog[0] = message("0s")
		b.p.deliver(backlog...)
		unsettled("after the first of a backlog", 40)
		time.Sleep(monitor.LingerTime)
		unsettled("while the second is running", 39)
		time.Sleep(time.Hour)
	})
}

func TestWindowShrinksWhenFastHandlersLeaveMessagesWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFixture(t, kindU, func(d *settlement.Delivery) settlement.HandlerResult {
			if d.Snoozes == 0 {
				return settlement.HandlerResult{Outcome: later(time.Hour), Snooze: true}
			}
			return acks(d)
		}, func(s *setup) { s.o.SnoozeLimit, s.o.SnoozeTotal = 1, time.Hour })
		b.flood(100, 0, "x")
		time.Sleep(time.Second)
		b.flood(1, 0, "x")
		if got := creditOf(b.p).Messages; got != creditMessagesNoAcks {
			t.Errorf("window %d, want %d", got, creditMessagesNoAcks)
		}
		time.Sleep(2 * time.Hour)
	})
}
