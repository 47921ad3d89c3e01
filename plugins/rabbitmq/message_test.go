// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"slices"
	"strconv"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

func TestAMultipleAckNeverCoversAnUnackedDelivery(t *testing.T) {
	c := &consumer{unacked: []arrival{{tag: 1}, {tag: 2}, {tag: 3}, {tag: 4}, {tag: 5}, {tag: 6}, {tag: 7}}}
	for _, step := range []struct {
		tags   []uint64
		oldest int
	}{{[]uint64{2, 3}, 0}, {[]uint64{1, 4, 6}, 2}, {[]uint64{7}, 0}, {[]uint64{5}, 1}} {
		if got := c.forget(step.tags); got != step.oldest {
			t.Errorf("%v: a multiple ack covers %d, want %d", step.tags, got, step.oldest)
		}
	}
	if len(c.unacked) > 0 {
		t.Errorf("%v are still unacked", c.unacked)
	}
}

func TestAReturnModifiedByABrokerPluginConfirmsNothing(t *testing.T) {
	s := new(sender)
	for _, body := range []string{"once", "twice", "twice", "routed"} {
		s.inFlight = append(s.inFlight, &publication{message: amqp.Publishing{Body: []byte(body)}})
	}
	for _, body := range []string{"once", "twice"} {
		s.matchReturn(amqp.Return{Body: []byte(body), Headers: amqp.Table{"timestamp_in_ms": int64(1)}})
	}
	var got [][2]bool
	for _, p := range s.inFlight {
		got = append(got, [2]bool{p.returned, p.ambiguous})
	}
	if want := [][2]bool{{true, true}, {false, true}, {false, true}, {false, false}}; !slices.Equal(got, want) {
		t.Errorf("returned and ambiguous: got %v, want %v", got, want)
	}
}

func TestDeliveryHasNoRepeatedHeaderThatWouldKeepItFromBeingRetried(t *testing.T) {
	got := decode(&amqp.Delivery{ContentType: "a", Headers: amqp.Table{"Content-Type": "b", "X": "c", "x": "d"}}, true).Message.Headers
	header := func(name, value string) core.Header { return core.Header{Name: name, Value: []byte(value)} }
	shadowed := core.Headers{header("Content-Type", "b"), header("X", "c")}
	if want := (core.Headers{header("content-type", "a"), header("x", "d"), header(core.EncodedHeader, shadowed.Encode())}); got.String() != want.String() {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The function encode must tolerate any bytes in Carry (the plugin's opaque data), because they can come
// from an old journal or from another transport.
func FuzzCarry(f *testing.F) {
	f.Add(decode(&amqp.Delivery{Priority: 1, Headers: amqp.Table{"h": []any{int8(1), amqp.Table{"d": amqp.Decimal{}}}}}, true).Carry, "1")
	f.Add([]byte(`{"typed": [{"n": "aA==", "t": "time"}]}`), "")
	f.Fuzz(func(t *testing.T, carried []byte, value string) {
		out := pluginapi.Outgoing{Purpose: pluginapi.PurposeRetry, Carry: carried}
		out.Message.Headers = core.Headers{{Name: "h", Value: []byte(value)}}
		p, _ := encode(&out, settings.PublishOptions{}, 1<<17)
		if err := p.Headers.Validate(); err != nil {
			t.Error(err)
		}
	})
}

func TestASteadyDestinationKeepsItsSenderAmongOneTimeDestinations(t *testing.T) {
	s := &session{senders: make(map[route]*sender)}
	use := func(queue string) *sender {
		to := s.senderFor(route{key: queue})
		s.markIdle(to)
		return to
	}
	busy := s.senderFor(route{key: "busy"})
	for i := range maxIdleSenders + 2 {
		use("early" + strconv.Itoa(i))
	}
	steady := use("steady")
	for i := range 2 * maxIdleSenders {
		use("late" + strconv.Itoa(i))
		if use("steady") != steady {
			t.Fatalf("the steady destination got a new sender after %d others", i+1)
		}
	}
	if s.senders[busy.target] != busy {
		t.Error("a sender was forgotten while it was in use")
	}
	if got, want := len(s.senders), maxIdleSenders+1; got != want {
		t.Errorf("got %d senders, want %d", got, want)
	}
}
