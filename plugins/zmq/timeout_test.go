// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// These tests run an endpoint on a fake clock, so they can check each timeout exactly, both when it is
// set and when it has its default.

func refuse() (net.Conn, error) { return nil, syscall.ECONNREFUSED }

// connectToNobody connects an endpoint whose dials are all refused.
func connectToNobody(t *testing.T, set settings.Settings) *fixture {
	t.Helper()
	set.Connect = []string{undialed}
	b, err := connectVia(t, refuse, set, pluginapi.Usage{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// connectToPipe connects an endpoint to an in-memory peer of the given socket type. The peer reads only
// when the test asks it to. If kind is empty, the peer does not start the handshake.
func connectToPipe(t *testing.T, set settings.Settings, u pluginapi.Usage, kind zmq4.SocketType) (*fixture, *rawPeer) {
	t.Helper()
	near, far := zmqtest.Pipe(t)
	p := &rawPeer{t: t, nc: far}
	var handshake sync.WaitGroup
	if kind != "" {
		handshake.Go(func() {
			var err error
			if p.conn, err = zmtp.Open(t.Context(), far, zmtp.Options{Type: kind, MaxMessage: 1 << 20}); err != nil {
				t.Error(err)
			} else if kind == zmq4.Sub {
				_, _ = far.Write(zmtp.AppendSubscribe(nil, "", true))
			}
		})
	}
	set.Connect = []string{undialed}
	dialed := false
	b, err := connectVia(t, func() (net.Conn, error) {
		if dialed {
			return refuse()
		}
		dialed = true
		return near, nil
	}, set, u, nil)
	if err != nil {
		t.Fatal(err)
	}
	handshake.Wait()
	synctest.Wait()
	return b, p
}

// withDurations runs f in a synctest bubble for each entry of wants, which maps a setting's value to the
// expected duration. The value 0 selects the default.
func withDurations(t *testing.T, name string, wants map[time.Duration]time.Duration, f func(t *testing.T, set core.Duration, want time.Duration)) {
	for set, want := range wants {
		value := set.String()
		if set == 0 {
			value = "default"
		}
		t.Run(name+"/"+value, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { f(t, core.Duration(set), want) })
		})
	}
}

func expectDuration(t *testing.T, want time.Duration, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if got := time.Since(began); got != want {
		t.Errorf("took %v, want %v", got, want)
	}
}

// publishAsync publishes a message without waiting for its receipt.
func (b *fixture) publishAsync() <-chan pluginapi.Receipt {
	receipt := make(chan pluginapi.Receipt, 1)
	b.conn.Publish(b.ctx, []pluginapi.Outgoing{servicetest.Message("jobs", "1")}, func(_ int, r pluginapi.Receipt) { receipt <- r })
	return receipt
}

var lingers = map[time.Duration]time.Duration{0: time.Second, 50 * time.Millisecond: 50 * time.Millisecond}

func TestShutdownWaitsLingerForAPeerToConnect(t *testing.T) {
	for _, pattern := range []string{settings.PatternQueue, settings.PatternFanOut} {
		withDurations(t, pattern, lingers, func(t *testing.T, linger core.Duration, want time.Duration) {
			b := connectToNobody(t, settings.Settings{Pattern: pattern, Linger: linger})
			receipt := b.publishAsync()
			expectDuration(t, want, func() { b.end() })
			if r := <-receipt; r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultClosed {
				t.Errorf("receipt %+v, %v", r, r.Fault)
			}
		})
	}
}

func TestShutdownWaitsUntilItsTimeoutForAQueueReceiverAndFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := connectToPipe(t, settings.Settings{Pattern: settings.PatternQueue}, pluginapi.Usage{}, zmq4.Pull)
		b.publishAsync()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		expectDuration(t, 19900*time.Millisecond, func() {
			if _, err := b.conn.Close(ctx); !errors.Is(err, pluginapi.ErrUnflushed) {
				t.Errorf("Close returned %v, want ErrUnflushed", err)
			}
		})
		if len(b.log.Lines("WARN", "messages may be lost")) != 1 {
			t.Errorf("logged %s", b.log)
		}
	})
}

func TestShutdownGivesUpOnAStalledSubscriber(t *testing.T) {
	wants := map[time.Duration]time.Duration{0: 5 * time.Second, 7 * time.Second: 7 * time.Second}
	withDurations(t, "linger", wants, func(t *testing.T, linger core.Duration, want time.Duration) {
		b, _ := connectToPipe(t, settings.Settings{Pattern: settings.PatternFanOut, Linger: linger}, pluginapi.Usage{}, zmq4.Sub)
		b.publishAsync()
		expectDuration(t, want, func() { b.end() })
	})
}

func TestShutdownWaitsForASubscriberThatKeepsReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, p := connectToPipe(t, settings.Settings{Pattern: settings.PatternFanOut}, pluginapi.Usage{}, zmq4.Sub)
		const n = 4
		for range n {
			b.mustPublish(servicetest.Message("jobs", strings.Repeat("x", 512<<10)))
		}
		var closing sync.WaitGroup
		defer closing.Wait()
		closing.Go(func() { b.end() })
		for i := range n {
			time.Sleep(2 * time.Second)
			if _, _, err := p.read(); err != nil {
				t.Fatalf("message %d: %v", i, err)
			}
		}
	})
}

func TestShutdownWaitsLingerAndAtLeast200msForSendersToDisconnect(t *testing.T) {
	wants := map[time.Duration]time.Duration{0: time.Second, 50 * time.Millisecond: 200 * time.Millisecond}
	withDurations(t, "linger", wants, func(t *testing.T, linger core.Duration, want time.Duration) {
		b, _ := connectToPipe(t, settings.Settings{Pattern: settings.PatternQueue, Linger: linger}, reading("jobs"), zmq4.Push)
		expectDuration(t, want, func() { b.end() })
	})
}

func TestShutdownDoesNotWaitForAHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := connectToPipe(t, settings.Settings{Pattern: settings.PatternQueue}, pluginapi.Usage{}, "")
		expectDuration(t, 0, func() { b.end() })
	})
}

func TestSilentSenderIsDisconnectedAfterItsTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, p := connectToPipe(t, settings.Settings{Pattern: settings.PatternQueue}, reading("jobs"), zmq4.Push)
		b.deliveries(b.subscribe("jobs"))
		p.writeRaw("\x04\x07\x04PING\x00\x19") // a PING with a time to live of 2.5 s
		expectDuration(t, 2500*time.Millisecond, func() { p.expectDisconnect("silent peer") })
	})
}

func TestSilentPeerIsDisconnectedAfterThreeHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, p := connectToPipe(t, settings.Settings{Pattern: settings.PatternQueue, Heartbeat: core.Duration(time.Second)}, pluginapi.Usage{}, zmq4.Pull)
		expectDuration(t, 3*time.Second, func() { p.expectDisconnect("silent peer") })
	})
}

func TestHandshakeTimesOut(t *testing.T) {
	wants := map[time.Duration]time.Duration{0: 10 * time.Second, time.Second: time.Second}
	withDurations(t, "handshake_timeout", wants, func(t *testing.T, timeout core.Duration, want time.Duration) {
		_, p := connectToPipe(t, settings.Settings{Pattern: settings.PatternQueue, HandshakeTimeout: timeout}, pluginapi.Usage{}, "")
		expectDuration(t, want, func() { p.expectDisconnect("silent peer") })
	})
}

var peerWaits = map[time.Duration]time.Duration{0: 5 * time.Second, time.Second: time.Second}

func TestPublishWithoutPeerIsRefusedAfterPeerWait(t *testing.T) {
	for _, pattern := range []string{settings.PatternQueue, settings.PatternFanOut} {
		withDurations(t, pattern, peerWaits, func(t *testing.T, wait core.Duration, want time.Duration) {
			b := connectToNobody(t, settings.Settings{Pattern: pattern, PeerWait: wait})
			var r pluginapi.Receipt
			expectDuration(t, want, func() { r = <-b.publishAsync() })
			if r.Status != pluginapi.ReceiptRefused || !r.Fault.Transient {
				t.Fatalf("receipt %+v, %v", r, r.Fault)
			}
			expectFault(t, r.Fault, core.FaultUnavailable, "jobs", undialed)
		})
	}
}

func TestFanOutWaitsPeerWaitForASubscriberAtStartup(t *testing.T) {
	withDurations(t, "peer_wait", peerWaits, func(t *testing.T, wait core.Duration, want time.Duration) {
		var b *fixture
		expectDuration(t, want, func() { b = connectToNobody(t, settings.Settings{Pattern: settings.PatternFanOut, PeerWait: wait}) })
		if len(b.log.Lines("WARN", "no subscriber yet", undialed)) != 1 {
			t.Errorf("logged %s", b.log)
		}
	})
}

// The request fails just before its deadline, so the caller knows that it was not sent.
func TestRequestWithoutResponderFailsAsNotSent(t *testing.T) {
	wants := map[time.Duration]time.Duration{
		time.Hour:              5 * time.Second, // the default peer_wait expires first
		3 * time.Second:        2900 * time.Millisecond,
		100 * time.Millisecond: 90 * time.Millisecond,
	}
	withDurations(t, "timeout", wants, func(t *testing.T, timeout core.Duration, want time.Duration) {
		b := connectToNobody(t, settings.Settings{Pattern: settings.PatternRPC})
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(timeout))
		defer cancel()
		expectDuration(t, want, func() {
			_, err := b.request(ctx, "x", "1")
			expectFault(t, err, core.FaultNotFound, "request to x", undialed, "not sent")
		})
	})
}

func TestUnansweredRequestTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, p := connectToPipe(t, settings.Settings{Pattern: settings.PatternRPC}, pluginapi.Usage{}, zmq4.Router)
		go io.Copy(io.Discard, p.nc)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		expectDuration(t, time.Minute, func() {
			_, err := b.request(ctx, "x", "1")
			expectFault(t, err, core.FaultTimeout, "request to x")
		})
	})
}
