// SPDX-License-Identifier: Apache-2.0

//go:build integration

package e2e

import (
	"bytes"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// mebibyte is a payload of 1 MiB that begins with its number.
func mebibyte(i int) []byte {
	return append(fmt.Appendf(nil, "%06d", i), bytes.Repeat([]byte("x"), 1<<20-6)...)
}

// numberOf reads a payload of mebibyte.
func numberOf(m *host.Message[[]byte]) string { return string(m.Value[:6]) }

// misses sums up what log lines say that subscribers of an endpoint have missed.
func misses(b *book, endpoint string) int {
	n := 0
	for _, l := range b.having("WARN", "endpoint:"+endpoint, "dropped:", "peer:") {
		one, _ := strconv.Atoi(l.text("dropped"))
		n += one
		one, _ = strconv.Atoi(l.text("unwritten"))
		n += one
	}
	return n
}

// Of two subscribers one is slow. The other one has all of a burst soon. As more comes, what the slow one misses is dropped for it alone, and told
// to the message.
func TestOneSlowReader(t *testing.T) { // alone, since it takes all there is of the machine
	const burst, total = 60, 180
	p := newService(t)
	set := bound(settings.PatternFanOut, anyPort)
	out := p.zmq("out", set)
	events := p.to(out, "events")
	p.serve()
	attach := func(handle func(m *host.Message[[]byte]) error) (*service, *tally) {
		s, runs := newService(t), newTally()
		sub := s.zmq("in", dialing(settings.PatternFanOut, p.at(out))).Subscription("events")
		s.notesAs(sub, runs, numberOf, handle, s.elsewhere())
		s.serve()
		return s, runs
	}
	fast, all := attach(acks)
	release := make(chan struct{})
	slow, some := attach(func(m *host.Message[[]byte]) error {
		select {
		case <-release:
		case <-time.After(10 * time.Second):
		}
		return nil
	})
	more := 0 // messages beside the total
	marks := func(what string, ok func() bool) {
		t.Helper()
		waittest.Until(t, what, func() bool {
			p.sends(t.Context(), events, string(mebibyte(900_000+more)))
			more++
			until(time.Now().Add(100 * time.Millisecond))
			return ok()
		})
	}
	last := func(r *tally) bool { return r.runs(strconv.Itoa(900_000+more-1)) == 1 }
	marks("both have subscribed", func() bool {
		b, _ := some.total()
		return last(all) && b > 0
	})
	before, _ := all.total()
	warm := more
	first, _ := strconv.Atoi(some.keys()[0])
	early := first - 900_000 // sent before the slow one had subscribed
	began := time.Now()
	put := func(from, to int) {
		for i := from; i < to; i++ {
			if _, err := events.Publish(t.Context(), mebibyte(i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	has := func(n int) {
		waittest.Until(t, fmt.Sprintf("the fast one has %d", n), func() bool { got, _ := all.total(); return got >= before+n })
	}
	put(0, burst)
	has(burst)
	if took := time.Since(began); took > 5*time.Second+late {
		t.Errorf("the fast one has the burst after %v", took)
	}
	for at := burst; at < total; at += 20 { // as fast as it reads
		put(at, at+20)
		has(at + 20)
	}
	waittest.Until(t, "the drops are told", func() bool { return misses(p.log, "out") > 0 })
	close(release)
	marks("the slow one has what it is to have", func() bool { return last(some) })
	waittest.Until(t, "so has the fast one", func() bool { return last(all) })
	slow.stops()
	p.stops()
	fast.stops()
	got, distinct := some.total()
	if dropped := misses(p.log, "out"); got != distinct || got+dropped != total+more-early {
		t.Errorf("the slow one has %d (%d of them different) and %d are told as dropped, of %d", got, distinct, dropped, total+more-early)
	}
	if n, _ := all.total(); n != before+total+more-warm {
		t.Errorf("the fast one has %d of %d", n-before, total+more-warm)
	}
}
