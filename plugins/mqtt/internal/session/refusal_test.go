// SPDX-License-Identifier: Apache-2.0

package session

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/client"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// A refusal names the filter and the reason code. On a resubscribe, a transient refusal is retried with
// backoff, and a permanent one fails the subscription.
func TestSubscribeRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w, r := newFixture(t), &wire{}, &target{}
		d.up(w, false, fullFeatured)
		a := d.declare(jobs(), r)
		for code, want := range map[byte]core.FaultCode{
			0x80: core.FaultUnavailable, 0x83: core.FaultUnavailable, 0x87: core.FaultDenied, 0x8F: core.FaultInvalid, 0x91: core.FaultConflict,
			0x97: core.FaultExhausted, 0x9E: core.FaultUnsupported, 0xA1: core.FaultUnsupported, 0xA2: core.FaultUnsupported, 0xB0: core.FaultInternal,
		} {
			got := d.begin(a)
			d.reply(a.id, code)
			f := <-got
			if f == nil || f.Code != want || !strings.Contains(f.Message, `"jobs"`) || !strings.Contains(f.Message, fmt.Sprintf("0x%02X", code)) {
				t.Errorf("code 0x%02X: %+v", code, f)
			}
		}
		got := d.begin(a)
		d.reply(a.id, 1)
		if f := <-got; f != nil {
			t.Fatal(f)
		}
		w.sent(t)
		d.down()
		d.up(w, false, fullFeatured)
		for range 8 {
			w.sent(t)
			d.reply(a.id, packet.CodeQuota)
			began := time.Now()
			for len(w.sent(t)) == 0 {
				time.Sleep(time.Millisecond)
				synctest.Wait()
			}
			if pause := time.Since(began); pause > lastPause+2*time.Millisecond {
				t.Errorf("asked again after %v", pause)
			}
		}
		if n := strings.Count(d.log.String(), "retrying"); n != 1 {
			t.Errorf("logged %d times: %s", n, &d.log)
		}
		if r.failed != nil {
			t.Error(r.failed)
		}
		d.reply(a.id, packet.CodeFilterInvalid)
		if r.failed == nil || r.failed.Code != core.FaultInvalid || r.failed.Transient {
			t.Errorf("%+v", r.failed)
		}
		time.Sleep(time.Minute)
		expect(t, w.sent(t))
	})
}

func TestDeniedResubscribeIsRetriedAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w, r := newFixture(t), &wire{}, &target{}
		d.up(w, false, fullFeatured)
		a := d.declare(jobs(), r)
		d.begin(a)
		d.reply(a.id, 1)
		d.down()
		d.up(w, false, fullFeatured)
		d.reply(a.id, packet.CodeNotAuthorized)
		d.down()
		d.up(w, true, fullFeatured) // the refusal must still be reported after a reconnect
		if !strings.Contains(d.reason, "not authorized (0x87); allow the user") {
			t.Errorf("got reason %q", d.reason)
		}
		d.reply(a.id, packet.CodeNotAuthorized)
		time.Sleep(lastPause)
		synctest.Wait()
		d.reply(a.id, 1)
		if d.reason != "" || r.failed != nil {
			t.Errorf("after the grant: got reason %q and fault %v", d.reason, r.failed)
		}
	})
}

func TestReconnectSkipsTheSubscribeBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newFixture(t), &wire{}
		d.up(w, false, fullFeatured)
		a := d.declare(jobs(), &target{})
		got := d.begin(a)
		d.reply(a.id, 1)
		<-got
		d.down()
		d.up(w, false, fullFeatured)
		w.sent(t)
		d.reply(a.id, packet.CodeQuota)
		expect(t, w.sent(t))
		d.down()
		d.up(w, true, fullFeatured)
		expect(t, w.sent(t), "65282: "+askJobs)
		d.reply(65282, 2) // the server grants QoS 2, but only the requested QoS 1 is used
		if qos := d.qos(a); qos != 1 {
			t.Errorf("QoS %d", qos)
		}
		d.down()
		d.up(w, false, fullFeatured)
		expect(t, w.sent(t), "65283: "+askJobs)
		d.reply(65283, packet.CodeQuota) // this new refusal restarts the backoff, and is logged again
		time.Sleep(firstPause)
		synctest.Wait()
		expect(t, w.sent(t), "65284: "+askJobs)
		if n := strings.Count(d.log.String(), "retrying"); n != 2 {
			t.Errorf("logged %d times: %s", n, &d.log)
		}
		d.reply(65284, packet.CodeQuota)
		d.unsubscribe(a, nil) // sends nothing, because the server refused the filter
		time.Sleep(time.Minute)
		synctest.Wait()
		expect(t, w.sent(t))
	})
}

// If the server grants a lower QoS than requested, that is logged, and later SUBSCRIBEs request the lower QoS.
func TestSubscribeGrantedLess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w, r := newFixture(t), &wire{}, &target{}
		d.up(w, false, fullFeatured)
		a := d.declare(group(), r)
		got := d.begin(a)
		d.reply(a.id, 0)
		if f := <-got; f != nil || d.qos(a) != 0 || !bytes.Equal(r.granted, []byte{0}) {
			t.Errorf("%v %v", f, r.granted)
		}
		if log := d.log.String(); !strings.Contains(log, "level=WARN") || !strings.Contains(log, "$share/workers/jobs") || !strings.Contains(log, "asked=2 granted=0") {
			t.Errorf("log %s", log)
		}
		w.sent(t)
		d.down()
		d.up(w, false, fullFeatured)
		if sent := w.sent(t); len(sent) != 1 || !strings.Contains(sent[0], "QoS 0") {
			t.Error(sent)
		}
	})
}

// Without subscription identifiers, overlapping filters are refused with an error that names both. Filters
// that need another feature the server lacks are also refused without a SUBSCRIBE.
func TestSubscribeOverlapping(t *testing.T) {
	for _, tt := range []struct {
		name   string
		limits client.Limits
		other  Filter
		f      Filter
		words  string // words that the refusal must contain; "" means no refusal
	}{
		{"overlapping", client.Limits{Wildcards: true, Shared: true}, Filter{Name: "a/b"}, Filter{Name: "a/+", QoS: 1}, `"a/+"; "a/b"; subscription identifiers; connection`},
		{"with a group", client.Limits{Wildcards: true, Shared: true}, Filter{Name: "a", Group: "g"}, Filter{Name: "a", QoS: 1}, `"a"; "$share/g/a"`},
		{"apart", client.Limits{Wildcards: true, Shared: true}, Filter{Name: "a/b"}, Filter{Name: "b/+", QoS: 1}, ""},
		{"with identifiers", fullFeatured, Filter{Name: "a/b"}, Filter{Name: "a/+", QoS: 1}, ""},
		{"no groups", client.Limits{Wildcards: true, Identifiers: true}, Filter{Name: "b"}, Filter{Name: "a", Group: "g", QoS: 1}, `"$share/g/a"; shared subscriptions not supported; group`},
		{"no wildcards", client.Limits{Shared: true, Identifiers: true}, Filter{Name: "b"}, Filter{Name: "a/#", QoS: 1}, `"a/#"; wildcard subscriptions not supported`},
		{"no wildcards needed", client.Limits{}, Filter{Name: "b"}, Filter{Name: "a", QoS: 1}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, w := newFixture(t), &wire{}
				d.up(w, false, tt.limits)
				d.declare(tt.other, &target{})
				u := d.declare(tt.f, &target{})
				got := d.begin(u)
				if tt.words == "" {
					sent := w.sent(t)
					if len(sent) != 1 {
						t.Fatal("want exactly one SUBSCRIBE")
					}
					if without := strings.Contains(sent[0], " as 0,"); without == tt.limits.Identifiers {
						t.Error(sent)
					}
					d.reply(u.id, 1)
					if f := <-got; f != nil {
						t.Error(f)
					}
					return
				}
				f := <-got
				expect(t, w.sent(t))
				for word := range strings.SplitSeq(tt.words, "; ") {
					if f == nil || f.Code != core.FaultUnsupported || !strings.Contains(f.Message+f.Diagnostics[0].Fix, word) {
						t.Errorf("got %+v, which lacks %q", f, word)
					}
				}
			})
		})
	}
}

// After a reconnect to a server without subscription identifiers, overlapping subscriptions fail.
func TestSubscribeLosesIdentifiers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w, r := newFixture(t), &wire{}, &target{}
		d.up(w, false, fullFeatured)
		a := d.declare(Filter{Name: "a/b"}, r)
		b := d.declare(Filter{Name: "a/+"}, &target{})
		for _, u := range []*sub{a, b} {
			got := d.begin(u)
			d.reply(u.id, 0)
			<-got
		}
		w.sent(t)
		d.down()
		d.up(w, false, client.Limits{Wildcards: true, Shared: true})
		expect(t, w.sent(t))
		if r.failed == nil || r.failed.Code != core.FaultUnsupported {
			t.Errorf("%+v", r.failed)
		}
	})
}

func TestSubscribeStaysWithinMaximumQoS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w, limits := newFixture(t), &wire{}, fullFeatured
		limits.MaximumQoS = 1
		d.up(w, false, limits)
		d.begin(d.declare(group(), &target{}))
		expect(t, w.sent(t), "65280: "+strings.Replace(askGroup, "QoS 2", "QoS 1", 1))
	})
}
