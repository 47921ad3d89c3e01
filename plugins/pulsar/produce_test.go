// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func confirm(t *testing.T, c pluginapi.Conn, msgs ...pluginapi.Outgoing) []pluginapi.Receipt {
	t.Helper()
	receipts := publish(t, c, msgs...)
	for i, r := range receipts {
		if r.Status != pluginapi.ReceiptConfirmed {
			t.Fatalf("message %d: got status %v, %v", i, r.Status, r.Fault)
		}
	}
	return receipts
}

func decode(t *testing.T, m lib.Message) pluginapi.Delivery {
	t.Helper()
	n, err := topic.Parse(m.Topic())
	if err != nil {
		t.Fatal(err)
	}
	return message.NewSource(n, "").Decode(m)
}

func TestMessagesSurviveCompressionAndBatching(t *testing.T) {
	t.Parallel()
	b := broker.Broker(t)
	for _, compression := range []string{"none", "lz4", "zlib", "zstd"} {
		for _, batching := range []bool{false, true} {
			name := rand.Text()
			sent := []pluginapi.Outgoing{
				to(name, ""), to(name, "", "a", "1"), to(name, "", core.NullHeader, "true", message.NullHeader, "true"),
				to(name, "x", message.KeyHeader, "k", message.OrderingKeyHeader, "o", message.EventTimeHeader, "5", "a", "1", "b", ""),
				to(name, strings.Repeat("y", 200_000)),
			}
			receipts := confirm(t, connection(t, b, settings.Settings{Compression: compression, Batching: batching}, pluginapi.Usage{}), sent...)
			for i, m := range readTopic(t, b, name, sub, len(sent)) {
				got, want := decode(t, m), sent[i].Message
				if !bytes.Equal(got.Message.Payload, want.Payload) || fmt.Sprint(got.Message.Headers) != fmt.Sprint(want.Headers) || !bytes.Equal(got.Position, receipts[i].Position) {
					t.Errorf("%s, batching %v, message %d: got %.20q, %q at %q", compression, batching, i, got.Message.Payload, got.Message.Headers, got.Position)
				}
			}
		}
	}
}

func TestKeysAreRoutedLikeOtherClients(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	keys := []string{"order-1", "order-2", "customer-12345", "a", "grüße", "☕", "😀 key", "日本語のキー"}
	hashings := []string{settings.HashingGo, settings.HashingJava, settings.HashingMurmur3}
	for _, hashing := range hashings {
		s.b.CreatePartitioned(s.topic(hashing), 3)
		c := connection(t, s.b, settings.Settings{KeyHashing: strings.TrimPrefix(hashing, settings.HashingGo)}, pluginapi.Usage{}) // leave key_hashing unset for "go", which is the default
		for _, key := range keys {
			o := settings.PublishOptions{Key: key}
			if hashing != settings.HashingGo {
				o.OrderingKey = "o"
			}
			confirm(t, c, withOptions(t, to(s.topic(hashing), "x"), o))
		}
	}
	args := []string{s.b.URL(), s.topic("")}
	for _, key := range keys {
		s.put(settings.HashingGo, &lib.ProducerMessage{Key: key})
		args = append(args, url.QueryEscape(key))
	}
	pulsarbroker.RunJava(t, "testdata/Produce.java", args...)
	for _, hashing := range hashings {
		counts := map[[2]string]int{}
		for _, m := range readTopic(t, s.b, s.topic(hashing), sub, 2*len(keys)) {
			counts[[2]string{m.Key(), m.Topic()}]++
		}
		if len(counts) != len(keys) {
			t.Errorf("%s: keys are split across partitions: %v", hashing, counts)
		}
	}
}

func TestPublishUnderEnforcedSchemas(t *testing.T) {
	t.Parallel()
	const record = `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}`
	s := isolated(t, serviceOptions{})
	s.b.Admin(http.MethodPost, "namespaces/"+s.namespace()+"/schemaValidationEnforced", true, nil)
	c := connection(t, s.b, settings.Settings{}, pluginapi.Usage{})
	native := lib.NewProtoNativeSchemaWithMessage(&wrapperspb.Int32Value{}, nil).Schema
	for _, tt := range []struct{ kind, definition, payload string }{
		{"json", record, `{"id":7}`}, {"avro", record, "\x0e"}, {"protobuf", record, "\x08\x07"}, {"protobuf_native", native, "\x08\x07"},
	} {
		name := s.topic(tt.kind)
		s.b.CreateTopic(name)
		s.b.Admin(http.MethodPost, "schemas/"+name+"/schema", map[string]any{"type": strings.ToUpper(tt.kind), "schema": tt.definition, "properties": struct{}{}}, nil)
		under := func(schema *settings.Schema) pluginapi.Outgoing {
			return withOptions(t, to(name, tt.payload), settings.PublishOptions{Schema: schema})
		}
		for _, r := range publish(t, c, under(nil), under(&settings.Schema{Type: "avro", Definition: strings.Replace(record, "int", "string", 1)})) {
			if r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultConflict || !r.Fault.Transient {
				t.Errorf("%s: got %v, want a refusal that blames the topic", tt.kind, r.Fault)
			}
		}
		confirm(t, c, under(&settings.Schema{Type: tt.kind, Definition: tt.definition}), under(&settings.Schema{Type: tt.kind, File: filetest.Temp(t, "file", tt.definition)}))
		for _, m := range readTopic(t, s.b, name, sub, 2) {
			if string(m.Payload()) != tt.payload || !bytes.Equal(m.SchemaVersion(), make([]byte, 8)) {
				t.Errorf("%s: got %q under version %x, want version 0", tt.kind, m.Payload(), m.SchemaVersion())
			}
		}
	}
}

func TestReconnectKeepsOrderAndDeduplicates(t *testing.T) {
	t.Parallel()
	const n = 30
	p := proxy.Start(t, broker.Broker(t).Address())
	s := isolated(t, serviceOptions{url: p.URL(), host: servicetest.New(t, host.StayUp())})
	s.b.EnableDeduplication(s.namespace())
	out := host.To[[]byte](s.Host, s.in.To(s.topic("q")))
	s.Start()
	p.CutAt(proxy.ToClient, proxy.SendReceipt, n/3, proxy.Before)
	for i := range n {
		if _, err := out.Publish(t.Context(), []byte(strconv.Itoa(i))); err != nil {
			t.Fatal(err)
		}
	}
	for i, l := range s.letters(n) {
		if l.payload != strconv.Itoa(i) {
			t.Fatalf("message %d is %s", i, l.payload)
		}
	}
	s.Stop()
}

func TestTimedOutMessageIsNotSentLater(t *testing.T) {
	t.Parallel()
	b, name := broker.Broker(t), rand.Text()
	b.CreateTopic(name)
	p := proxy.Start(t, b.Address())
	c := connection(t, b, settings.Settings{URL: settings.URL(p.URL()), PublishTimeout: core.Duration(10 * time.Second)}, pluginapi.Usage{})
	p.Drop(proxy.ToServer, proxy.Send, 1)
	if r := publish(t, c, to(name, "dropped"))[0]; r.Status != pluginapi.ReceiptUnknown || r.Fault.Code != core.FaultTimeout {
		t.Fatalf("got status %v, %v; want an unknown receipt", r.Status, r.Fault)
	}
	confirm(t, c, to(name, "next"))
	if got := readTopic(t, b, name, sub, 1)[0].Payload(); string(got) != "next" {
		t.Errorf("got %q, want next", got)
	}
}

func TestBlockedTopicFailsOnlyItsOwnMessages(t *testing.T) {
	t.Parallel()
	for code, block := range map[core.FaultCode]func(*service){
		core.FaultExhausted: func(s *service) { s.b.SetBacklogQuota(s.namespace(), 10, "producer_exception") },
		core.FaultConflict:  func(s *service) { s.b.Admin(http.MethodPost, "persistent/"+s.topic("t")+"/terminate", nil, nil) },
	} {
		s := isolated(t, serviceOptions{host: servicetest.New(t, host.StayUp())})
		s.b.CreateSubscription(s.topic("t"), sub)
		blocked, other := host.To[[]byte](s.Host, s.in.To(s.topic("t"))), host.To[[]byte](s.Host, s.in.To(rand.Text()))
		s.Start()
		if _, err := blocked.Publish(t.Context(), make([]byte, 100)); err != nil {
			t.Fatal(err)
		}
		block(s)
		s.Eventually("the error gives the reason", func() bool {
			_, err := blocked.Publish(t.Context(), []byte("x"))
			f, ok := errors.AsType[*core.Fault](err)
			return ok && f.Code == code
		})
		if _, err := other.Publish(t.Context(), []byte("x")); err != nil {
			t.Error(err)
		}
		s.Stop()
	}
}

func TestMessageThatAPolicyForbidsIsBlamedOnceItIsSentAlone(t *testing.T) {
	t.Parallel()
	b, name := broker.Broker(t), rand.Text()
	b.CreateTopic(name)
	b.Admin(http.MethodPost, "persistent/public/default/"+name+"/maxMessageSize", 1000, nil)
	c := connection(t, b, settings.Settings{}, pluginapi.Usage{})
	large, small := to(name, strings.Repeat("x", 2000)), to(name, "x")
	waittest.Until(t, "the message is refused", func() bool {
		r := publish(t, c, large)[0]
		return r.Status == pluginapi.ReceiptRefused && r.Fault.Code == core.FaultUnsupported && !r.Fault.Transient
	})
	if r := publish(t, c, large, small)[1]; r.Fault != nil && !r.Fault.Transient {
		t.Errorf("got %#v for the next message, which is not at fault", r.Fault)
	}
	waittest.Until(t, "the topic accepts messages", func() bool { return publish(t, c, small)[0].Fault == nil })
}

func TestMoreTopicsThanProducers(t *testing.T) {
	t.Parallel()
	b, names := broker.Broker(t), []string{rand.Text(), rand.Text(), rand.Text()}
	c := connection(t, b, settings.Settings{MaxProducers: 1}, pluginapi.Usage{})
	for range 2 {
		confirm(t, c, to(names[0], "x"), to(names[1], "x"), to(names[2], "x"))
	}
	if n := len(slices.DeleteFunc(names, func(name string) bool { return len(b.Stats(name).Publishers) == 0 })); n != 1 {
		t.Errorf("got %d open producers, want 1", n)
	}
}

func TestCloseFlushesAnOpenBatch(t *testing.T) {
	t.Parallel()
	c := connection(t, broker.Broker(t), settings.Settings{Batching: true, BatchDelay: core.Duration(time.Minute), PublishTimeout: core.Duration(2 * time.Minute)}, pluginapi.Usage{})
	var got pluginapi.Receipt
	c.Publish(t.Context(), []pluginapi.Outgoing{to(rand.Text(), "x")}, func(_ int, r pluginapi.Receipt) { got = r })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second)
	defer cancel()
	if _, err := c.Close(ctx); err != nil || got.Status != pluginapi.ReceiptConfirmed {
		t.Errorf("got %v and receipt %+v", err, got)
	}
}
