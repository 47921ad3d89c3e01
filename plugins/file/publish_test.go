// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

func asFault(err error) *core.Fault {
	f, _ := errors.AsType[*core.Fault](err)
	return f
}

func TestPublishRefuses(t *testing.T) {
	path := newPath(t)
	b := open(t, settings.Settings{Path: path}, writerUsage("k"))
	late := servicetest.Message("k", "x")
	late.DeliverAfter = time.Second
	many := servicetest.Message("k", "x")
	many.Message.Headers = make(core.Headers, file.MaxPublishHeaders+1)
	for _, tt := range []struct {
		name string
		m    pluginapi.Outgoing
		want core.FaultCode
	}{
		{"a bad key", servicetest.Message("a b", "x"), core.FaultInvalid},
		{"no key", servicetest.Message("", "x"), core.FaultInvalid},
		{"the key of end marks", servicetest.Message("SEA_STREAMER_INTERNAL", "EOS"), core.FaultInvalid},
		{"the key of the first record", servicetest.Message("ruststream-internal", "1"), core.FaultInvalid},
		{"delayed delivery", late, core.FaultUnsupported},
		{"too many headers", many, core.FaultTooLarge},
		{"too large", servicetest.Message("k", strings.Repeat("x", file.MaxPublish+1)), core.FaultTooLarge},
	} {
		t.Run(tt.name, func(t *testing.T) {
			rs := b.publish(servicetest.Message("k", "before"), tt.m, servicetest.Message("k", "behind"))
			for i, want := range []pluginapi.ReceiptStatus{pluginapi.ReceiptConfirmed, pluginapi.ReceiptRefused, pluginapi.ReceiptConfirmed} {
				if rs[i].Status != want {
					t.Errorf("receipt %d: %v, %v", i, rs[i].Status, rs[i].Fault)
				}
			}
			if f := rs[1].Fault; f == nil || f.Code != tt.want || f.Transient {
				t.Errorf("fault %+v", f)
			}
		})
	}
	b.end()
	for _, r := range contents(t, path) {
		if r != "k before" && r != "k behind" {
			t.Errorf("the file holds %.100s", r)
		}
	}
}

func TestPublishDistinguishesAFullFileFromAnOversizedMessage(t *testing.T) {
	b := open(t, settings.Settings{Path: newPath(t), MaxBytes: 2048}, writerUsage("k"))
	half := servicetest.Message("k", strings.Repeat("x", 1024))
	rs := b.publish(servicetest.Message("k", strings.Repeat("x", 2048)), half, half)
	for i, want := range map[int]core.FaultCode{0: core.FaultTooLarge, 2: core.FaultExhausted} {
		if f := rs[i].Fault; f == nil || f.Code != want {
			t.Errorf("message %d: got %#v, want %v", i, f, want)
		}
	}
}

func TestPublishToANonStreamFileIsAConflict(t *testing.T) {
	path := newPath(t)
	b := open(t, settings.Settings{Path: path}, writerUsage())
	filetest.Write(t, path, strings.Repeat("text ", 100))
	if f := b.publish(servicetest.Message("k", "x"))[0].Fault; f == nil || f.Code != core.FaultConflict {
		t.Errorf("got %#v, want a conflict", f)
	}
}

// A receipt holds the record's position, in the form that the start option and Seek accept.
func TestReceiptsHavePositions(t *testing.T) {
	for _, fsync := range []string{settings.FsyncNone, settings.FsyncInterval, settings.FsyncEach} {
		b := open(t, settings.Settings{Path: newPath(t), Fsync: fsync}, writerUsage("k"))
		rs := b.publish(servicetest.Message("k", "a"), servicetest.Message("a b", ""), servicetest.Message("other", "b"), servicetest.Message("k", "c"))
		var got []string
		for _, r := range rs {
			got = append(got, string(r.Position))
		}
		servicetest.Expect(t, fsync, got, "sequence 1", "", "sequence 1", "sequence 2")
		b.end()
	}
}

// The stream-sequence header is removed from application messages, but kept on retry copies and dead letters.
func TestSequenceHeaderOfPublishes(t *testing.T) {
	path := newPath(t)
	b := open(t, settings.Settings{Path: path}, writerUsage("k"))
	for _, p := range []pluginapi.Purpose{pluginapi.PurposeApplication, pluginapi.PurposeRetry, pluginapi.PurposeDeadLetter} {
		m := servicetest.Message("k", p.String(), "Stream-Sequence", "7", "a", "b")
		m.Purpose = p
		b.publish(m, servicetest.Message("k", "plain", "stream-sequence", "7"))
	}
	b.end()
	want := []string{}
	for _, p := range []pluginapi.Purpose{pluginapi.PurposeApplication, pluginapi.PurposeRetry, pluginapi.PurposeDeadLetter} {
		kept := " Stream-Sequence=7"
		if p == pluginapi.PurposeApplication {
			kept = ""
		}
		want = append(want, "k "+p.String()+kept+" a=b", "k plain")
	}
	servicetest.Expect(t, "file", contents(t, path), want...)
}

// Arbitrary bytes in payloads and headers are read back unchanged.
func TestArbitraryBytesRoundTrip(t *testing.T) {
	random := make([]byte, 2<<20)
	r := rand.NewChaCha8([32]byte{8})
	_, _ = r.Read(random)
	path := newPath(t)
	b := open(t, settings.Settings{Path: path, BeaconInterval: 1024}, pluginapi.Usage{})
	s := b.subscribe("k", fromEnd)
	defer closeSub(t, s)
	msgs := []pluginapi.Outgoing{
		servicetest.Message("k", "rs1:"), servicetest.Message("k", "rs1:AAAA"), servicetest.Message("k", "rs1:cnViYmlzaA=="), servicetest.Message("k", "rs2:AAAAAHg="),
		servicetest.Message("k", ""), servicetest.Message("k", "\xff"), servicetest.Message("k", string(random)), servicetest.Message("k", "EOS"),
		servicetest.Message("k", "x", "a", "1", "a", "2", "A", ""), servicetest.Message("k", "", "x-bin", "\x00\xff"), servicetest.Message("k", "x", " blank ", " v\r\n"),
	}
	for _, m := range msgs {
		if rs := b.publish(m); rs[0].Status != pluginapi.ReceiptConfirmed {
			t.Fatalf("refused with %v", rs[0].Fault)
		}
	}
	ds, reports := b.take(s, len(msgs))
	if len(reports) > 0 {
		t.Errorf("reports %v", reports)
	}
	for i, d := range ds {
		m := d.Message
		if !bytes.Equal(m.Payload, msgs[i].Message.Payload) || d.Undecodable != nil {
			t.Errorf("payload %d: %.100q, %v", i, m.Payload, d.Undecodable)
		}
		n := len(m.Headers) - 1
		if n < 0 || m.Headers[n].Name != "stream-sequence" {
			t.Fatalf("headers %d: %v", i, m.Headers)
		}
		if diff := cmp.Diff([]core.Header(msgs[i].Message.Headers), []core.Header(m.Headers[:n:n])); diff != "" && n+len(msgs[i].Message.Headers) > 0 {
			t.Errorf("headers %d: %s", i, diff)
		}
	}
}

func TestClosedEndpointRefusesPublishAndSubscribe(t *testing.T) {
	b := open(t, settings.Settings{Path: newPath(t)}, writerUsage("k"))
	b.end()
	if rs := b.publish(servicetest.Message("k", "x")); rs[0].Status != pluginapi.ReceiptRefused || rs[0].Fault.Code != core.FaultClosed {
		t.Errorf("got %v", rs[0])
	}
	if _, err := b.conn.Subscribe(b.ctx, pluginapi.Registration{Name: "k"}); asFault(err) == nil || asFault(err).Code != core.FaultClosed {
		t.Errorf("subscribed with %v", err)
	}
}

// tooManyHeaders is an envelope with one header more than a message may have.
func tooManyHeaders() string {
	block := strings.Repeat("a:\n", file.MaxHeaders+1)
	plain := binary.BigEndian.AppendUint32(nil, uint32(len(block)))
	return "rs1:" + base64.StdEncoding.EncodeToString(append(plain, block...))
}
