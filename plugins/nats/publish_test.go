// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/nats"
)

func TestMessagesPassToAndFromTheBareClient(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	header := natsgo.Header{"Content-Type": {"text/plain"}, "partition-key": {"k"}, "tag": {"b", "a"}}
	_, err := f.js.PublishMsg(t.Context(), &natsgo.Msg{Subject: f.name + ".in", Header: header, Data: []byte("\xff")})
	check(t, err)
	d := f.subscribe(f.name+".*", options{Group: "g"}).take(1)[0]
	want := servicetest.Message(f.name+".in", "\xff", "Content-Type", "text/plain", "partition-key", "k", "tag", "b", "tag", "a")
	if diff := cmp.Diff(d.Message, want.Message); diff != "" {
		t.Error(diff)
	}
	check(t, f.publish(f.connect(), want)[0])
	got, err := f.stream().GetMsg(t.Context(), 2)
	check(t, err)
	if diff := cmp.Diff(got.Header, header); diff != "" || string(got.Data) != "\xff" {
		t.Errorf("payload %q, headers: %s", got.Data, diff)
	}
}

func TestBadMessagesAreRefusedAlone(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{MaxMsgSize: 100 << 10})
	errs := f.publish(f.connect(),
		servicetest.Message(f.name, "first"),
		servicetest.Message(f.name, strings.Repeat("x", 1<<20-2), "a", "b"), // too large only when it is encoded
		servicetest.Message(f.name, strings.Repeat("x", 200<<10)),
		servicetest.Message(f.name, "x", "a", strings.Repeat("x", 64<<10)),
		servicetest.Message(f.name, "x", "a", "line\nbreak"),
		servicetest.Message(f.name, "last", "a", strings.Repeat("x", 64<<10-len("NATS/1.0\r\na: \r\n\r\n")-1)))
	for i, code := range []core.FaultCode{core.FaultTooLarge, core.FaultTooLarge, core.FaultTooLarge, core.FaultInvalid} {
		wantFault(t, errs[i+1], code)
	}
	check(t, errors.Join(errs[0], errs[5]))
	f.subscribe(f.name, options{Group: "g"}).expect("first", "last")
}

func TestAnswerOfACoreSubscriberIsNoConfirmation(t *testing.T) {
	f := newFixture(t)
	_, err := f.js.Conn().Subscribe(f.name, func(m *natsgo.Msg) { _ = m.Respond([]byte("hello")) })
	check(t, errors.Join(err, f.js.Conn().FlushTimeout(waittest.Timeout)))
	// The fault must be a timeout. A plain error would make the driver reconnect, and any other
	// code would claim that nobody received the message.
	if got, _ := errors.AsType[*core.Fault](f.publish(f.connect(), servicetest.Message(f.name, "1"))[0]); got == nil || got.Code != core.FaultTimeout {
		t.Errorf("got %#v, want a timeout", got)
	}
}

func TestFullStreamIsBlamedUnlessTheMessageCouldNeverFit(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{MaxBytes: 1000, Discard: jetstream.DiscardNew})
	f.produce(strings.Repeat("x", 600))
	errs := f.publish(f.connect(), servicetest.Message(f.name, strings.Repeat("x", 600)), servicetest.Message(f.name, strings.Repeat("x", 1000)))
	if got, _ := errors.AsType[*core.Fault](errs[0]); got == nil || got.Code != core.FaultExhausted || !got.Transient {
		t.Errorf("got %#v, want a transient fault for a full stream", got)
	}
	wantFault(t, errs[1], core.FaultTooLarge, "max_bytes")
}

func TestSealedStreamIsBlamed(t *testing.T) {
	f := newFixture(t)
	f.createStream(jetstream.StreamConfig{})
	config := f.stream().CachedInfo().Config
	config.Sealed = true
	_, err := f.js.UpdateStream(t.Context(), config)
	check(t, err)
	wantFault(t, f.publish(f.connect(), servicetest.Message(f.name, "1"))[0], core.FaultDenied, "sealed")
}

// The groups "a" and "b" dead-letter the message to its own stream. The group "same" forwards it to that
// stream, and the group "other" forwards it to a different one.
func TestServerHeadersDoNotDiscardDeadLettersOrForwards(t *testing.T) {
	f := newFixture(t)
	f.settings.AutoCreate = true
	f.createStream(jetstream.StreamConfig{})
	_, err := f.js.Publish(t.Context(), f.name, []byte("1"), jetstream.WithMsgID("id"), jetstream.WithExpectStream(f.name))
	check(t, err)
	for group, rule := range map[string]func(*host.Endpoint) host.Rule{
		"a":     func(e *host.Endpoint) host.Rule { return host.DeadLetterTo(e.To(f.name + ".out")) },
		"b":     func(e *host.Endpoint) host.Rule { return host.DeadLetterTo(e.To(f.name + ".out")) },
		"same":  func(e *host.Endpoint) host.Rule { return host.Forward(e.To(f.name + ".out")) },
		"other": func(e *host.Endpoint) host.Rule { return host.Forward(e.To(f.name + "-other")) },
	} {
		s := servicetest.New(t)
		e := s.Endpoint("in", host.Plugin{InProcess: nats.New()}, f.settings)
		var result error
		if len(group) == 1 {
			result = errors.New("failed")
		}
		s.Handle(e.Subscription(f.name, host.Options(options{Group: group})), servicetest.Always(result), host.MaxAttempts(1), rule(e))
		s.Start()
		s.AwaitRuns(1)
		s.Stop()
	}
	want := servicetest.Headers("Nats-Expected-Stream", f.name, "Nats-Msg-Id", "id")
	for _, d := range append(f.subscribe(f.name+".out", options{Group: "g"}).take(3), f.subscribe(f.name+"-other", options{Group: "g"}).take(1)...) {
		got, err := core.DecodeHeaders(d.Message.Headers.Value(core.EncodedHeader))
		if diff := cmp.Diff(got, want); err != nil || diff != "" {
			t.Errorf("%v: %s", err, diff)
		}
	}
}
