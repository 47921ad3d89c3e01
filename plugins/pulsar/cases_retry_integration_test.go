// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// payloads are the payloads of n messages.
func payloads(n int) (ps []string) {
	for i := range n {
		ps = append(ps, fmt.Sprintf("m%04d", i+1))
	}
	return ps
}

// spaced publishes messages at intervals.
func (s *service) spaced(short string, every time.Duration, ps ...string) {
	s.t.Helper()
	p, err := s.raw.CreateProducer(lib.ProducerOptions{Topic: s.topic(short), DisableBatching: true, SendTimeout: -1})
	if err != nil {
		s.t.Fatal(err)
	}
	defer p.Close()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for _, text := range ps {
		if _, err := p.Send(s.t.Context(), &lib.ProducerMessage{Payload: []byte(text)}); err != nil {
			s.t.Fatal(err)
		}
		<-tick.C
	}
}

// returns is a service whose handler says something at the first attempts, and what
// it took from then to the second ones. Every other message is retried at once beside
// them: these show how fast the machine is.
func returns(t *testing.T, n int, every time.Duration, says error) (took, beside []time.Duration) {
	t.Helper()
	s := newService(t, rowOptions{})
	said := map[string]time.Time{} // one worker
	s.Handle(s.reads("t", settings.SubscribeOptions{}), func(m *host.Message[[]byte]) error {
		name := string(m.Value)
		again := strings.HasPrefix(name, "beside ")
		if m.Attempt() == 1 {
			if said[name] = time.Now(); again {
				return host.Retry(nil)
			}
			return says
		}
		if d := time.Since(said[name]); again {
			beside = append(beside, d)
		} else {
			took = append(took, d)
		}
		return nil
	})
	s.Start()
	var texts []string
	for _, text := range payloads(n) {
		texts = append(texts, text, "beside "+text)
	}
	s.spaced("t", every/2, texts...)
	s.Ran(4 * n)
	s.left(0)
	s.stop(0)
	s.codes(nil)
	return took, beside
}

// 20 messages, each of which fails once, are there again at once: a library's own
// delay is a minute.
func TestRetryAtOnce(t *testing.T) {
	t.Parallel()
	const limit = 20 * time.Second
	took, beside := returns(t, 10, 2*time.Millisecond, host.Retry(nil))
	for _, d := range append(took, beside...) {
		if d > limit {
			t.Errorf("one came again after %v", d)
		}
	}
}

// 50 messages that are retried after 2 s, and due at times that lie close
// together: none comes before its time, none is passed over until a later look.
func TestRetryAfterIsPrecise(t *testing.T) {
	t.Parallel()
	const delay, late = 2 * time.Second, time.Second
	took, beside := returns(t, 50, 40*time.Millisecond, host.RetryAfter(delay, nil))
	slices.Sort(took)
	slices.Sort(beside)
	t.Logf("%v to %v; what is retried at once, %v to %v", took[0], took[49], beside[0], beside[49])
	// A busy machine may stand still for longer than the second, but not for many of them.
	if most, limit := took[45], delay+late+5*beside[45]; took[0] < delay || most > limit {
		t.Errorf("nine in ten came after %v to %v, want %v to %v", took[0], most, delay, limit)
	}
}

// A cap is the number of runs, whichever way a handler asks for the next one.
func TestCapIsRuns(t *testing.T) {
	t.Parallel()
	for name, says := range map[string]error{"retry": host.Retry(nil), "retry after": host.RetryAfter(200*time.Millisecond, nil)} {
		for _, limit := range []int{1, 2, 5} {
			t.Run(fmt.Sprint(name, " ", limit), func(t *testing.T) {
				t.Parallel()
				s := newService(t, rowOptions{})
				s.Handle(s.reads("t", settings.SubscribeOptions{}), servicetest.Always(says), s.dead(host.MaxAttempts(limit))...)
				s.Start()
				id := s.put("t", texts("x")...)[0]
				var want []any
				for attempt := range limit {
					want = append(want, attempt+1, "x")
				}
				s.handled(limit, want...)
				s.left(0)
				nothing(t, s.deadOf(s.letters(1)[0], "x", limit, id))
				s.stop(0)
				s.codes(map[string]int{"L-CAP-DL": 1})
			})
		}
	}
}
