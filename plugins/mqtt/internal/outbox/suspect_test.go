// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// After three disconnects without an ack, the outbox sends one message at a time. It fails the message that
// keeps causing disconnects, sends the rest normally, and then refuses messages identical to the failed one.
func TestMessageThatCausesDisconnectsIsIsolated(t *testing.T) {
	for qos := byte(1); qos <= 2; qos++ {
		t.Run(fmt.Sprint(qos), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkIsolation(t, qos) })
		})
	}
}

func checkIsolation(t *testing.T, qos byte) {
	r := newRig(t, Config{})
	r.up(Server{})
	all := fmt.Sprintf("PUBLISH q1 #1%%[1]s t/0\nPUBLISH q%d #2%%[1]s t/1\nPUBLISH q1 #3%%[1]s t/2\n", qos)
	r.add(1)
	bad := r.add(qos)
	r.add(1)
	r.wantSent(fmt.Sprintf(all, ""))
	for range isolateAfter - 1 {
		r.down()
		r.up(Server{Present: true})
		r.wantSent(fmt.Sprintf(all, " dup"))
	}
	r.down()
	late := r.add(1)
	r.up(Server{Present: true})
	r.wantSent("PUBLISH q1 #1 dup t/0\n")
	r.ack(packets.PUBACK, 1, 0)
	r.want(0, pluginapi.ReceiptConfirmed)
	alone := fmt.Sprintf("PUBLISH q%d #2 dup t/1\n", qos)
	r.wantSent(alone)
	for range giveUpScore/strongScore - 1 {
		r.down()
		r.up(Server{Present: true})
		r.wantSent(alone)
		r.want(bad, 0)
	}
	r.down()
	if f := r.want(bad, pluginapi.ReceiptUnknown).Fault; f.Code != core.FaultInvalid || f.Transient || len(f.Diagnostics) != 1 ||
		!strings.Contains(f.Message, "until "+time.Now().Add(blockTime).Format(time.TimeOnly)) {
		t.Errorf("%v", f)
	}
	r.up(Server{Present: true})
	r.wantSent("PUBLISH q1 #3 dup t/2\nPUBLISH q1 #4 t/3\n")
	r.ack(packets.PUBACK, 3, 0)
	r.ack(packets.PUBACK, 4, 0)
	r.want(late, pluginapi.ReceiptConfirmed)
	again := r.add(1, func(p *Post) { p.Message.Name = "t/1" })
	other := r.add(1, func(p *Post) { p.Message.Name, p.Message.Payload = "t/1", []byte("y") })
	r.want(again, pluginapi.ReceiptRefused)
	r.want(other, 0)
}

// A message that is never written completely cannot have reached the server. It is eventually refused, at any QoS.
func TestPartlyWrittenSuspectIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for qos := range byte(3) {
			r := newRig(t, Config{})
			bad := r.add(qos)
			for range isolateAfter + giveUpScore/weakScore {
				r.want(bad, 0)
				r.w = &wire{stuck: true}
				r.o.Up(r.w, Server{MaximumQoS: 2})
				r.w.write(4)
				r.down()
			}
			r.want(bad, pluginapi.ReceiptRefused)
		}
	})
}

// An ack shows that a message is not causing the disconnects. Disconnects before it is written are not blamed on it.
func TestAckClearsSuspicion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		r.up(Server{})
		i := r.add(2)
		end := func(n int) {
			for range n {
				r.down()
				r.up(Server{Present: true})
			}
		}
		end(isolateAfter + giveUpScore/strongScore - 1)
		r.ack(packets.PUBREC, 1, 0)
		end(giveUpScore / weakScore) // the PUBREC reset the message's score, so these disconnects do not fail it
		r.want(i, 0)
		r.ack(packets.PUBCOMP, 1, 0)
		r.want(i, pluginapi.ReceiptConfirmed)
		r.w.stuck = true
		unseen := r.add(1)
		for range isolateAfter + giveUpScore {
			r.down()
			r.w = &wire{stuck: true}
			r.o.Up(r.w, Server{Present: true, MaximumQoS: 2})
		}
		r.want(unseen, 0)
	})
}

// A server may also disconnect on PUBREL. It has accepted the message by then, so the outbox gives up more slowly.
func TestSuspectAwaitingPUBCOMPIsGivenUpLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		r.up(Server{})
		i := r.add(2)
		r.ack(packets.PUBREC, 1, 0)
		for range isolateAfter + giveUpScore/weakScore {
			r.want(i, 0)
			r.down()
			r.up(Server{Present: true})
		}
		r.want(i, pluginapi.ReceiptUnknown)
	})
}

// Timeouts, resets, and disconnects long after a send suggest a network problem. The outbox is slow to blame
// a message for them, and never blames it for timeouts.
func TestUnreliableNetworkCostsNoMessage(t *testing.T) {
	for name, row := range map[string]struct {
		end  End
		n    int
		late bool
	}{
		"time-outs":        {end: EndOther, n: 10 * giveUpScore},
		"resets":           {end: EndReset, n: giveUpScore/weakScore - 1},
		"ends while quiet": {end: EndByServer, n: giveUpScore/weakScore - 1, late: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, Config{})
				r.up(Server{})
				i := r.add(2)
				for range isolateAfter + row.n {
					if row.late {
						time.Sleep(blameWindow + 1)
					}
					r.endAs(row.end)
					r.up(Server{Present: true})
				}
				r.want(i, 0)
				r.ack(packets.PUBREC, 1, 0)
				r.ack(packets.PUBCOMP, 1, 0)
				r.want(i, pluginapi.ReceiptConfirmed)
			})
		})
	}
}

// While the server completes other exchanges, a message that awaits its PUBCOMP is not blamed for disconnects.
func TestSlowRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = giveUpScore + isolateAfter
		r := newRig(t, Config{})
		r.up(Server{})
		for id := range uint16(n + 1) {
			r.add(2)
			r.ack(packets.PUBREC, id+1, 0)
		}
		for id := range uint16(n) {
			r.ack(packets.PUBCOMP, id+2, 0)
			r.down()
			r.up(Server{Present: true})
		}
		r.want(0, 0)
		r.down()
	})
}

// After the outbox gives up on a message, it refuses identical ones for blockTime. It refuses a retry copy for
// longer, since the host keeps republishing it.
func TestGivenUpMessageIsBlockedForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		r.up(Server{})
		bad := r.add(1)
		for range isolateAfter + giveUpScore/strongScore {
			r.down()
			r.up(Server{Present: true})
		}
		r.want(bad, pluginapi.ReceiptUnknown)
		again := func(isCopy bool) int {
			return r.add(1, func(p *Post) { p.Message.Name, p.Copy = "t/0", isCopy })
		}
		r.want(again(false), pluginapi.ReceiptRefused)
		time.Sleep(blockTime)
		r.want(again(false), 0)
		r.want(again(true), pluginapi.ReceiptRefused)
		time.Sleep(copyBlockTime - blockTime)
		r.want(again(true), 0)
		r.down()
		r.o.Fail(&core.Fault{Code: core.FaultUnavailable})
	})
}

// If the server stays connected but never acks the message sent alone, the others are sent after a timeout.
func TestSuspectThatIsNotAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		r.up(Server{})
		silent, next := r.add(1), r.add(1)
		for range isolateAfter {
			r.down()
			r.up(Server{Present: true})
		}
		r.wantSent("PUBLISH q1 #1 dup t/0\n")
		time.Sleep(isolationTimeout - time.Nanosecond)
		r.wantSent("")
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		r.wantSent("PUBLISH q1 #2 dup t/1\n")
		r.ack(packets.PUBACK, 2, 0)
		r.want(next, pluginapi.ReceiptConfirmed)
		r.want(silent, 0)
		r.down()
	})
}

func TestRejectedMessageDoesNotBlockOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		r.up(Server{})
		before, bad, after := r.add(1), r.add(1), r.add(1)
		r.endAs(EndRejected)
		r.up(Server{})
		r.wantSent("PUBLISH q1 #1 t/0\n")
		r.ack(packets.PUBACK, 1, 0)
		r.wantSent("PUBLISH q1 #2 t/1\n")
		r.endAs(EndRejected)
		r.up(Server{})
		r.wantSent("PUBLISH q1 #3 t/2\n")
		r.ack(packets.PUBACK, 3, 0)
		r.want(before, pluginapi.ReceiptConfirmed)
		r.want(bad, pluginapi.ReceiptUnknown)
		r.want(after, pluginapi.ReceiptConfirmed)
	})
}

// HiveMQ refuses a forbidden message and then disconnects. By that time, the next message has been sent.
func TestDisconnectThatRepeatsARefusalCostsNoOtherMessage(t *testing.T) {
	for _, tt := range []struct {
		name    string
		qos     byte
		ack     byte
		refusal byte
		want    pluginapi.ReceiptStatus
	}{
		{"PUBACK", 1, packets.PUBACK, packet.CodeNotAuthorized, 0},
		{"PUBREC", 2, packets.PUBREC, packet.CodeNotAuthorized, 0},
		{"refusal with another code", 1, packets.PUBACK, packet.CodeQuota, pluginapi.ReceiptUnknown},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, Config{})
				r.up(Server{})
				forbidden := r.add(tt.qos)
				next := r.add(1)
				for range isolateAfter {
					r.down()
					r.up(Server{Present: true})
				}
				r.ack(tt.ack, 1, tt.refusal)
				r.disconnect(EndRejected, packet.CodeNotAuthorized)
				r.want(forbidden, pluginapi.ReceiptRefused)
				r.want(next, tt.want)
			})
		})
	}
}

func TestRefusalOnAnEarlierConnectionExcusesNoDisconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		r.up(Server{})
		r.add(1)
		bad := r.add(1)
		r.ack(packets.PUBACK, 1, packet.CodeNotAuthorized)
		for range 3 {
			r.want(bad, 0)
			r.disconnect(EndRejected, packet.CodeNotAuthorized)
			r.up(Server{})
		}
		r.want(bad, pluginapi.ReceiptUnknown)
	})
}

func TestFlappingLinkCostsNoMessage(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, tt := range []struct {
		name     string
		end      End
		lifetime func() time.Duration
	}{
		{"closed every second", EndByServer, func() time.Duration { return time.Second }},
		{"reset every three seconds", EndReset, func() time.Duration { return 3 * time.Second }},
		{"closed at random", EndByServer, func() time.Duration { return time.Duration(random.ExpFloat64() * float64(time.Second)) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, Config{})
				good := r.add(1)
				for range 1000 {
					r.up(Server{Present: true})
					time.Sleep(tt.lifetime())
					r.endAs(tt.end)
				}
				r.want(good, 0)
				r.up(Server{Present: true})
				time.Sleep(time.Minute)
				r.wantSent("PUBLISH q1 #1 dup t/0\n")
				r.ack(packets.PUBACK, 1, 0)
				r.want(good, pluginapi.ReceiptConfirmed)
			})
		})
	}
}

func TestMessageThatEndsConnectionsIsCaughtOnASlowLink(t *testing.T) {
	for _, tt := range []struct {
		transfer time.Duration
		score    int
	}{{300 * time.Millisecond, strongScore}, {3 * time.Second, weakScore}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, Config{})
			bad := r.add(1)
			for range isolateAfter + giveUpScore/tt.score {
				r.up(Server{Present: true})
				for r.sent() == "" {
					time.Sleep(10 * time.Millisecond)
					synctest.Wait()
				}
				time.Sleep(tt.transfer)
				r.down()
			}
			r.want(bad, pluginapi.ReceiptUnknown)
		})
	}
}
