// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/go-zeromq/zmq4"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/intake"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// A peer that sends an invalid frame is disconnected, and other peers lose nothing. The messages that it
// sent before that frame are delivered.
func TestInvalidFrameDisconnectsOnlyItsSender(t *testing.T) {
	for _, c := range []struct{ name, head, reason string }{
		{"2^63-1", "\x02\x7f\xff\xff\xff\xff\xff\xff\xff", "limit is 1048576"},
		{"8 GiB", "\x02\x00\x00\x00\x02\x00\x00\x00\x00", "limit is 1048576"},
		{"3 MiB", "\x02\x00\x00\x00\x00\x00\x30\x00\x00", "limit is 1048576"},
		{"reserved flags", "\xf0\x01", "flags"},
		{"command without a name", "\x04\x00", "name"},
		{"PING without a time to live", "\x04\x05\x04PING", "PING"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := listen(t, zmq4.Pull, intake.Options{}, nil)
			good, bad := b.dial(zmq4.Push, ""), b.dial(zmq4.Push, "")
			good.send("jobs", "good 0")
			bad.write(append(frames("jobs", "", "bad 0"), c.head...))
			got := b.texts(2, unlimited)
			// The invalid frame may not be parsed until a later Receive, so keep receiving until Serve returns.
			good.send("jobs", "good 1")
			got = append(got, b.texts(1, unlimited)...)
			for n := 2; len(b.ends) == 0; n++ {
				good.send("jobs", fmt.Sprint("good ", n))
				got = append(got, b.texts(1, unlimited)...)
			}
			err := <-b.ends
			var p *zmtp.ProtocolError
			if isPing := strings.HasPrefix(c.name, "PING"); errors.As(err, &p) == isPing || !strings.Contains(err.Error(), c.reason) {
				t.Errorf("Serve returns %v, want a protocol error with %q", err, c.reason)
			}
			inOrder(t, got)
		})
	}
}

// Each request gets a leading reply-to header with its sender's identity. Forged reply-to headers are removed.
func TestReplyToHeaderIdentifiesTheSender(t *testing.T) {
	b := listen(t, zmq4.Router, intake.Options{Source: intake.Source{ReplyTo: true}}, nil)
	p := b.dial(zmq4.Dealer, "\x00\x01\xfe\xff")
	p.write(frames("sum", "a: 1\nReply-To: zmq-reply:00\nb: 2\nreply-to: zmq-reply:01", "m1"))
	p.write(frames("sum", "", "m2"))
	p.write(frames("sum"))
	p.write(frames("sum", "no colon", "m3"))
	p.write(frames("", "sum", "m4")) // a DEALER's empty first frame is an empty name, not a delimiter
	var got []string
	for len(got) < 5 {
		batch := b.receive(unlimited)
		for i := range batch.Deliveries {
			d := &batch.Deliveries[i]
			got = append(got, fmt.Sprintf("%s %v %s", d.Message.Name, d.Message.Headers, d.Message.Payload))
		}
		release(batch)
	}
	want := []string{
		`sum [reply-to="zmq-reply:0001feff" a="1" b="2"] m1`,
		`sum [reply-to="zmq-reply:0001feff"] m2`,
		` [reply-to="zmq-reply:0001feff"] sum`,
		`sum [reply-to="zmq-reply:0001feff"] ["c3Vt","bm8gY29sb24=","bTM="]`,
		` [reply-to="zmq-reply:0001feff"] ["","c3Vt","bTQ="]`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// When a peer disconnects, its complete messages are delivered first. Then Serve returns an error.
func TestDisconnectIsReportedAfterThePeersMessages(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	p := b.dial(zmq4.Push, "")
	p.send("jobs", numbers("p", 1000)...)
	p.nc.Close()
	inOrder(t, b.texts(1000, unlimited))
	b.expectNothing(unlimited)
	if err := waittest.Receive(t, b.ends); err == nil {
		t.Error("Serve returned nil after the peer disconnected")
	}
	p = b.dial(zmq4.Push, "")
	p.write(frames("jobs", "", "whole"))
	p.write(frames("jobs", "", "half a message")[:8])
	p.nc.Close()
	if got := b.texts(1, unlimited); got[0] != "whole" {
		t.Errorf("got %q", got)
	}
	waittest.Until(t, "the partial message is noticed", func() bool {
		b.expectNothing(unlimited) // only a Receive discovers that the message is truncated
		return len(b.ends) > 0
	})
	if err := waittest.Receive(t, b.ends); err == nil {
		t.Error("Serve returned nil after the peer disconnected")
	}
}
