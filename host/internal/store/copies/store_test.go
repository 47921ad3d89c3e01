// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/batch"
)

func TestRecordWaitsOnDiskUntilItIsDue(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		const delay = 2500 * time.Millisecond // not a multiple of the poll interval
		r := record("a", delay)
		p.save(r)
		time.Sleep(delay - 1)
		p.expect(t, 1, 0)
		if s := p.Status(); !sameCounts(s, Status{Waiting: 1, NextDue: r.Due}) || !p.Busy() || p.Bytes() != 0 {
			t.Errorf("got %+v, busy %t, %d bytes in memory", s, p.Busy(), p.Bytes())
		}
		time.Sleep(time.Nanosecond)
		p.expect(t, 0, 1)
	})
}

func TestRedeliveryDoesNotRepeatAPublishedRetry(t *testing.T) {
	for name, tt := range map[string]struct {
		between   func(*process)
		published int
	}{
		"within five minutes":   {func(*process) { time.Sleep(5*time.Minute - 1) }, 1},
		"unless it comes later": {func(*process) { time.Sleep(5 * time.Minute) }, 2},
		"unless a seek came":    {func(p *process) { p.Store().Rewound() }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			withProcess(t, func(t *testing.T, p *process) {
				p.save(record("a", 0))
				p.expect(t, 0, 1)
				tt.between(p)
				if err := <-p.save(record("a", 0)); err != nil {
					t.Fatal(err)
				}
				p.expect(t, 0, tt.published)
			})
		})
	}
}

func TestClaimedKeysAreBoundedAndForgottenAtASeek(t *testing.T) {
	c := newClaims()
	for i := range 2*maxKeys + 1 {
		c.add(&Record{ID: fmt.Sprint(i), Key: fmt.Sprint(i)})
	}
	known := func(i int) bool { _, ok := c.recent(fmt.Sprint(i)); return ok }
	if known(maxKeys-1) || !known(maxKeys) {
		t.Errorf("want only the latest %d keys", maxKeys+1)
	}
	c.forgetKeys()
	if known(maxKeys) || known(2*maxKeys) {
		t.Error("a key outlived the seek")
	}
}

func TestEachEndpointHasItsOwnClaimWindow(t *testing.T) {
	for name, tt := range map[string]struct{ size, window int }{"messages": {1, 1024}, "bytes": {1 << 20, 16}} {
		t.Run(name, func(t *testing.T) {
			withProcess(t, func(t *testing.T, p *process) {
				payload := make([]byte, tt.size)
				// The records have different due times, so the store claims them in several calls that share one limit.
				for i := range 2 * tt.window {
					r := record(fmt.Sprint(i), time.Duration(1+i/(tt.window-1))*time.Second)
					r.Endpoint, r.Out.Message.Payload = "down", payload
					p.save(r)
				}
				p.save(record("other", 5*time.Second))
				time.Sleep(5 * time.Second)
				p.expect(t, 2*tt.window, 1)
				if got := p.Len(); got != tt.window {
					t.Errorf("got %d claimed records, want %d", got, tt.window)
				}
			})
		})
	}
}

func TestFullDiskStillRemovesPublishedRecords(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		p.save(record("old", time.Second))
		p.do(func() { p.disk = diskFull })
		saved := p.save(record("new", time.Hour))
		time.Sleep(2 * time.Second)
		p.expect(t, 0, 1)
		if s := p.Status(); len(saved) > 0 || s.Writes != 1 || !errors.Is(s.Err, errDisk) {
			t.Fatalf("got %+v and %d results, want the write to wait", s, len(saved))
		}
		p.do(func() { p.disk = diskWorks })
		time.Sleep(time.Second)
		p.expect(t, 1, 1)
		if err := errors.Join(<-saved, p.Status().Err); err != nil {
			t.Error(err)
		}
	})
}

func TestWithdrawnRecordIsNotStored(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		p.do(func() { p.disk = diskDown })
		r := record("a", time.Hour)
		saved := p.save(r)
		p.do(func() { r.Withdraw(); p.disk = diskWorks })
		if err := <-saved; !errors.Is(err, batch.ErrWithdrawn) {
			t.Errorf("got %v, want ErrWithdrawn", err)
		}
		p.expect(t, 0, 0)
	})
}

func TestUnpublishableRecordIsParkedWithAGrowingDelay(t *testing.T) {
	for name, key := range map[string]string{"refused": "a", "invalid destination": "gone"} {
		t.Run(name, func(t *testing.T) {
			withProcess(t, func(t *testing.T, p *process) {
				p.do(func() { p.broker = brokerRefuses })
				p.save(record(key, 0))
				for i, seconds := range []time.Duration{5, 10, 20, 40, 80, 160, 300, 300} {
					var r row
					p.do(func() { r = *p.rows[0] })
					got, want := time.Until(r.due), seconds*time.Second
					if r.failures != i+1 || got > want || got < want*3/4 { // jitter takes up to a quarter
						t.Fatalf("got failure %d and %v, want %d and %v", r.failures, got, i+1, want)
					}
					if s := p.Status(); !sameCounts(s, Status{Parked: 1, NextDue: r.due}) || p.Busy() {
						t.Fatalf("got %+v, busy %t", s, p.Busy())
					}
					time.Sleep(got)
				}
			})
		})
	}
}

func TestRecordOfAnUnknownEndpointIsKept(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		r := record("a", 0)
		r.Endpoint = "renamed"
		p.save(r)
		time.Sleep(time.Minute)
		p.expect(t, 1, 0)
		if s := p.Status(); !sameCounts(s, Status{Orphaned: 1}) || p.Busy() {
			t.Errorf("got %+v, busy %t", s, p.Busy())
		}
	})
}

func TestClaimedRecordPassesToTheNextHost(t *testing.T) {
	for name, tt := range map[string]struct {
		end   func(*process)
		after time.Duration
	}{
		"at once after a shutdown":     {(*process).shutDown, 0},
		"with its lease after a crash": {(*process).crash, 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withProcess(t, func(t *testing.T, p *process) {
				r := record("a", 0)
				r.Endpoint = "down"
				p.save(r)
				synctest.Wait()
				tt.end(p)
				p.do(func() { p.rows[0].endpoint = "up" })
				want := time.Now().Add(tt.after)
				p.start(t)
				time.Sleep(3 * time.Minute)
				p.expect(t, 0, 1)
				if got := p.published[0].at; !got.Equal(want) {
					t.Errorf("published at %v, want %v", got, want)
				}
			})
		})
	}
}

func TestLoopbackRowStaysUntilItsCopyIsSettled(t *testing.T) {
	withProcess(t, func(t *testing.T, p *process) {
		loop := core.Destination{Endpoint: "up", Name: "loop"}
		token := func(n int) []byte {
			t.Helper()
			p.expect(t, 1, n)
			token, _ := p.published[n-1].Headers.Get(core.JournalHeader)
			return token
		}
		p.save(record("loop", 0))
		lost := token(1)
		p.Restarted("up") // the in-process queue is lost when the plugin restarts
		second := token(2)
		if p.Redeem(lost, loop, "") != nil || p.Redeem(second, core.Destination{Endpoint: "up", Name: "other"}, "") != nil {
			t.Fatal("a stale or misdirected token was accepted")
		}
		ticket := p.Redeem(second, loop, "")
		p.Restarted("up")           // the host has received this copy, so the restart does not lose it
		time.Sleep(5 * time.Minute) // the host renews the row's lease meanwhile
		p.expect(t, 1, 2)
		p.Return(ticket, false)
		time.Sleep(5 * time.Second)
		p.Return(p.Redeem(token(3), loop, ""), true)
		p.expect(t, 0, 3)
	})
}
