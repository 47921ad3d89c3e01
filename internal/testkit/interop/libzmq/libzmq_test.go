// SPDX-License-Identifier: Apache-2.0

//go:build integration

package libzmq_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func TestSocketsOfTwoProcesses(t *testing.T) {
	a, b := libzmq.Start(t), libzmq.Start(t)
	pull := a.Open("PULL", libzmq.Options{Bind: []string{"tcp://127.0.0.1:*"}})
	if strings.HasSuffix(pull.Address(), "*") {
		t.Fatalf("address = %s, want the actual port", pull.Address())
	}
	push := b.Open("PUSH", libzmq.Options{Connect: []string{pull.Address()}, Set: map[string]int{"SNDHWM": 10}})
	push.Send("jobs", "", "\x00\xff")
	push.Send("jobs")
	if d := cmp.Diff([][][]byte{{[]byte("jobs"), {}, {0, 0xff}}, {[]byte("jobs")}}, pull.Receive(2)); d != "" {
		t.Errorf("received (-want +got):\n%s", d)
	}
	push.AwaitEvent("HANDSHAKE_SUCCEEDED")
	push.Send("last")
	var got [][][]byte
	waittest.Until(t, "the last message arrives", func() bool { got = pull.Drain(); return len(got) > 0 })
	if len(got) != 1 || string(got[0][0]) != "last" {
		t.Errorf("Drain = %q, want only the last message", got)
	}
	pull.Close()
	push.AwaitEvent("DISCONNECTED")
	again := a.Open("PULL", libzmq.Options{Bind: []string{pull.Address()}})
	push.Send("back")
	again.Receive(1)
	a.Kill()
	push.AwaitEvent("DISCONNECTED")
	if err := push.TrySend(1000, 50*time.Millisecond, "x"); err == nil || !strings.Contains(err.Error(), "Again") {
		t.Errorf("TrySend without a peer = %v, want Again", err)
	}
}
