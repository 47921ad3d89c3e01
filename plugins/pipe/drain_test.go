// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

// The writer may be in the middle of an unterminated line, so that line is counted as lost.
func TestDrainEndsWhenTheInputIsIdle(t *testing.T) {
	t.Parallel()
	b := open(t, settings.Settings{})
	s := b.subscribe("k")
	b.write("[k] a\n[k] b\n[k] unfinis")
	s.(pluginapi.Drainer).Drain()
	ds, _ := b.receiveToEOF(s)
	if diff := cmp.Diff([]string{"k a stream-sequence=0", "k b stream-sequence=1"}, servicetest.Texts(ds)); diff != "" {
		t.Error(diff)
	}
	b.end()
	if got := b.lost.Total(); got != 1 {
		t.Errorf("reported %d lost messages, want 1", got)
	}
}

func TestLineThatEndsWithTheInputDuringADrainIsUndecodable(t *testing.T) {
	t.Parallel()
	b := open(t, settings.Settings{})
	s := b.subscribe("k")
	s.(pluginapi.Drainer).Drain()
	b.feed("[k] amount=1234\n[k] amount=12")
	ds, _ := b.receiveToEOF(s)
	if len(ds) != 2 || ds[0].Undecodable != nil || ds[1].Undecodable == nil || string(ds[1].Message.Payload) != "[k] amount=12" {
		t.Errorf("got %+v, want one message and the undecodable rest", ds)
	}
}

// Loopback keeps a subscription open after the end of the input, but not during a drain.
func TestDrainEndsAfterTheQueuedLoopbackMessages(t *testing.T) {
	b := open(t, settings.Settings{Loopback: true})
	s := b.subscribe("k")
	b.feed("")
	if _, _, caughtUp, err := b.all(s); !caughtUp || err != nil {
		t.Fatalf("got %v and %v, want to have caught up", caughtUp, err)
	}
	b.start(servicetest.Message("k", "x"))
	s.(pluginapi.Drainer).Drain()
	ds, _ := b.receiveToEOF(s)
	if diff := cmp.Diff([]string{"k x stream-sequence=0"}, servicetest.Texts(ds)); diff != "" {
		t.Error(diff)
	}
}
