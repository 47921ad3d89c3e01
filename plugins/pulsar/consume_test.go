// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/crypto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func TestChunkedMessagesAreRetriedWhole(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{set: func(set *settings.Settings) { set.Chunking, set.MaxMessageSize, set.PublishWindow = true, 8<<20, 1 }})
	payload := bytes.Repeat([]byte("abc"), 2<<20)
	var runs atomic.Int32
	host.Handle(s.subscription("t", settings.SubscribeOptions{}), func(_ context.Context, m *host.Message[[]byte]) error {
		runs.Add(1)
		if len(m.Value) < 5<<20 || !bytes.HasPrefix(payload, m.Value) {
			t.Errorf("got %d wrong bytes", len(m.Value))
		}
		if m.Attempt() == 1 {
			return host.Retry(nil)
		}
		return nil
	}, servicetest.QuickBackoff())
	s.ExpectRoute(core.RetryNack)
	out := host.To[[]byte](s.Host, s.in.To(s.topic("t")))
	s.Start()
	s.putWith(lib.ProducerOptions{DisableBatching: true, EnableChunking: true}, "t", &lib.ProducerMessage{Payload: payload})
	// This payload barely exceeds one chunk.
	if _, err := out.Publish(t.Context(), payload[:5<<20+1]); err != nil {
		t.Fatal(err)
	}
	s.awaitBacklog(0)
	s.stop(0)
	if n := runs.Load(); n != 4 {
		t.Errorf("got %d runs, want 4", n)
	}
}

func TestChunksWithoutAnUncompressedSizeArriveWhole(t *testing.T) {
	t.Parallel()
	const size = 3000
	var changed atomic.Bool
	// The proxy removes uncompressed_size by changing its field number. The Python client omits that field too.
	p := proxy.StartChanging(t, broker.Broker(t).Address(), func(kind int, frame []byte) {
		if kind == proxy.Message {
			entry := frame[8+binary.BigEndian.Uint32(frame[4:]):]
			if i := bytes.LastIndex(entry, binary.AppendUvarint([]byte{9 << 3}, size)); i >= 0 {
				entry[i] = 10 << 3
				changed.Store(true)
				binary.BigEndian.PutUint32(entry[2:], crc32.Checksum(entry[6:], crc32.MakeTable(crc32.Castagnoli)))
			}
		}
	})
	s := newService(t, serviceOptions{url: p.URL()})
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil))
	s.Start()
	payload := strings.Repeat("x", size)
	s.putWith(lib.ProducerOptions{DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: size / 3}, "t", texts(payload)...)
	s.expectRuns(1, payload)
	s.stop(0)
	if !changed.Load() {
		t.Error("the proxy found no uncompressed size to remove")
	}
}

// A proxy delays a message's second chunk until the library's timer for incomplete messages has fired.
func TestChunkTimerLosesNothingWhileLaterChunksAreDelayed(t *testing.T) {
	t.Parallel()
	forEachType(t, oneOfEach, func(t *testing.T, o settings.SubscribeOptions) {
		const n, size = 40, 1000
		s := newService(t, serviceOptions{})
		var messages []*lib.ProducerMessage
		for i := range n {
			messages = append(messages, &lib.ProducerMessage{Payload: fmt.Appendf(nil, "%*d", size, i)})
		}
		s.putWith(lib.ProducerOptions{DisableBatching: true, EnableChunking: true, ChunkMaxMessageSize: size / 2}, "t", messages...)
		timerFired := func() bool { return len(s.Log.Lines("chunk", "position=")) > 0 }
		var chunks atomic.Int64
		p := proxy.StartChanging(t, s.b.Address(), func(kind int, _ []byte) {
			if kind == proxy.Message && chunks.Add(1) == 2 { // a full receiver queue would cause the same delay
				waittest.Within(waittest.Timeout, timerFired)
			}
		})
		e := servicetest.Configure(t, pulsar.New(), settings.Settings{URL: settings.URL(p.URL()), DefaultSubscription: sub}, nil, s.Log)
		pulsar.SetChunkTimeout(e, time.Second)
		c, err := e.Connect(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context())
		ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
		defer cancel()
		o.ReceiverQueue, o.InitialPosition = 5, settings.PositionEarliest
		paused, err := c.Subscribe(ctx, registration(t, s.topic("t"), o))
		if err != nil {
			t.Fatal(err)
		}
		waittest.Until(t, "the timer fires", timerFired)
		for got := map[string]bool{}; len(got) < n; {
			b, err := paused.Receive(ctx, pluginapi.Room{Messages: n, Bytes: n * size})
			if err != nil {
				t.Fatalf("got %d of %d messages: %v", len(got), n, err)
			}
			for _, d := range b.Deliveries {
				got[string(d.Message.Payload)] = true
			}
		}
		if backlog := s.b.Backlog(s.topic("t"), sub); backlog != 2*n {
			t.Errorf("got %d unacked chunks, want %d", backlog, 2*n)
		}
	})
}

func TestCorruptMessageStaysUnacked(t *testing.T) {
	t.Parallel()
	forEachType(t, oneOfEach, func(t *testing.T, o settings.SubscribeOptions) {
		p := proxy.StartChanging(t, broker.Broker(t).Address(), func(kind int, frame []byte) {
			if kind == proxy.Message && bytes.HasSuffix(frame, []byte("corrupt")) {
				frame[len(frame)-1]++
			}
		})
		s := newService(t, serviceOptions{url: p.URL()})
		s.Handle(s.subscription("t", o), servicetest.Always(nil))
		s.Start()
		id := s.put("t", texts("corrupt", "next")...)[0]
		s.expectRuns(1, "next")
		s.awaitLog("WARN", "stays unacked", s.topic("t"), fmt.Sprintf("position=%d:%d", id.LedgerID(), id.EntryID()))
		s.stop(1)

		direct := startOn(t, s.Successor(), o, servicetest.Always(nil))
		direct.expectRuns(1, "corrupt")
		direct.stop(0)
	})
}

func TestEmptyMessagesArriveEmpty(t *testing.T) {
	t.Parallel()
	s := startService(t, settings.SubscribeOptions{}, func(m *host.Message[[]byte]) error {
		if len(m.Value) > 0 || len(m.Headers()) > 1 || len(m.Headers()) == 1 && !m.Headers().Has("a") {
			t.Errorf("got %q with headers %q", m.Value, m.Headers())
		}
		return nil
	})
	for _, codec := range []lib.CompressionType{lib.NoCompression, lib.LZ4, lib.ZLib, lib.ZSTD} {
		s.putWith(lib.ProducerOptions{DisableBatching: true, CompressionType: codec}, "t",
			&lib.ProducerMessage{Payload: []byte{}}, &lib.ProducerMessage{Payload: []byte{}, Properties: map[string]string{"a": "b"}})
		s.expectRuns(1, "", 1, "")
	}
	s.stop(0)
	servicetest.Expect(t, "warnings about the library's version", s.Log.Lines("untested"))
}

func TestBinaryKeysGetOneWarningPerTopic(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	topics := []string{"batched", "single"}
	for _, name := range append(topics, "text") {
		s.Handle(s.subscription(name, settings.SubscribeOptions{}), servicetest.Always(nil))
	}
	s.Start()
	s.put("text", &lib.ProducerMessage{Key: "AAH/", Payload: []byte("x")})
	pulsarbroker.RunJava(t, "testdata/BinaryKeys.java", s.b.URL(), s.topic(""))
	s.AwaitRuns(5)
	s.Stop()
	for _, name := range topics {
		if got := s.Log.Lines("WARN", "binary key", s.topic(name)); len(got) != 1 {
			t.Errorf("%s: got warnings %q, want one", name, got)
		}
	}
	servicetest.Expect(t, "warnings about text keys", s.Log.Lines("binary key", s.topic("text")))
}

func TestEncryptedMessageStaysUnacked(t *testing.T) {
	t.Parallel()
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	der, _ := x509.MarshalPKIXPublicKey(&key.PublicKey)
	file := filetest.Temp(t, "file", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	s := startService(t, settings.SubscribeOptions{ReceiverQueue: 1}, servicetest.Always(nil))
	encryption := &lib.ProducerEncryptionInfo{Keys: []string{"k"}, KeyReader: crypto.NewFileKeyReader(file, "")}
	s.putWith(lib.ProducerOptions{DisableBatching: true, Encryption: encryption}, "t", texts("a", "b")...)
	s.put("t", texts("next")...)
	s.expectRuns(1, "next")
	s.awaitLog("WARN", "encrypted", s.topic("t"))
	s.stop(2)
}

func TestForwardKeepsNullValuesAndBinaryOrderingKeys(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	host.Handle[[]byte](s.subscription("t", settings.SubscribeOptions{}), nil, host.Forward(s.in.To(s.topic("out"))))
	s.Start()
	s.put("t", &lib.ProducerMessage{Key: "k", OrderingKey: "\x00\x01\xff"})
	if m := readTopic(t, s.b, s.topic("out"), sub, 1)[0]; !m.IsNullValue() || m.Key() != "k" || m.OrderingKey() != "\x00\x01\xff" || len(m.Properties()) > 0 {
		t.Errorf("got null %v, keys %q and %q, properties %q", m.IsNullValue(), m.Key(), m.OrderingKey(), m.Properties())
	}
	s.stop(0)
}

func TestReadCompacted(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	s.putWith(lib.ProducerOptions{}, "t", &lib.ProducerMessage{Key: "a", Payload: []byte("old")}, &lib.ProducerMessage{Key: "b", Payload: []byte("only")})
	s.put("t", &lib.ProducerMessage{Key: "a", Payload: []byte("new")})
	s.compact()
	s.Handle(s.subscription("t", compactedView(settings.TypeExclusive)), servicetest.Always(nil))
	s.Start()
	s.expectRuns(1, "only", 1, "new")
	s.stop(0)
}

func TestNonPersistentTopicRetriesWithCopies(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	name := "non-persistent://public/default/" + s.topic("t")
	s.Handle(s.in.Subscription(name, host.Options(settings.SubscribeOptions{Subscription: sub})), servicetest.Always(host.Retry(nil)),
		s.withDeadLetter(host.MaxAttempts(3), servicetest.QuickBackoff(), host.RetryTo(s.in.To(name)))...)
	out := host.To[[]byte](s.Host, s.in.To(name))
	s.Start()
	s.Eventually("the broker can dispatch", func() bool {
		var stats pulsarbroker.Stats
		s.b.Admin(http.MethodGet, "non-persistent/public/default/"+s.topic("t")+"/stats", nil, &stats)
		return stats.Subscriptions[sub].Consumers[0].Permits > 0
	})
	if _, err := out.Publish(t.Context(), []byte("x")); err != nil {
		t.Fatal(err)
	}
	servicetest.Expect(t, "runs", s.AwaitRuns(3), name+" 1 x", name+" 2 x", name+" 3 x")
	s.letters(1)
	s.Stop()
}

func TestNewSubscriptionReadsTheBacklog(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil))
	s.put("t", texts("a", "b")...)
	s.Start()
	s.expectRuns(1, "a", 1, "b")
	s.stop(0)
}

func TestPatternReadsATopicThatAppearedWhileTheServiceWasDown(t *testing.T) {
	t.Parallel()
	base := isolated(t, serviceOptions{}).base
	h := servicetest.New(t)
	for _, name := range []string{"first", "second"} {
		s := newService(t, serviceOptions{base: base, host: h})
		s.Handle(s.subscription(".*", settings.SubscribeOptions{Pattern: true}), servicetest.Always(nil))
		s.put(name, texts("x")...)
		s.Start()
		servicetest.Expect(t, "runs", s.AwaitRuns(1), "persistent://"+s.run(name, 1, "x"))
		s.b.AwaitBacklog(s.topic(name), sub, 0)
		s.Stop()
		h = s.Successor()
	}
}

func TestPatternFollowsTopics(t *testing.T) {
	t.Parallel()
	s := isolated(t, serviceOptions{set: fastDiscovery})
	s.b.Admin(http.MethodPost, "namespaces/"+s.namespace()+"/autoTopicCreation", map[string]any{"allowAutoTopicCreation": false}, nil)
	s.Handle(s.subscription(".*", settings.SubscribeOptions{Pattern: true}), servicetest.Always(nil))
	s.Start()
	s.b.CreatePartitioned(s.topic("parts"), 2)
	s.b.CreateTopic(s.topic("plain"))
	for _, name := range []string{"parts", "plain"} {
		s.put(name, texts("x", "x")...)
		run := "persistent://" + s.run(name, 1, "x")
		servicetest.Expect(t, "runs", s.AwaitRuns(2), run, run)
	}
	s.b.Delete(s.topic("plain"))
	s.awaitLog("topic is gone", s.topic("plain"))
	s.b.Admin(http.MethodDelete, "namespaces/"+s.namespace()+"/autoTopicCreation", nil, nil)
	s.b.CreateSubscription(s.topic("partition-y"), "other")
	s.awaitLog("WARN", "skipped", s.topic("partition-y"))
	s.Stop()
}

func TestReceiverBytesBoundsPrefetch(t *testing.T) {
	t.Parallel()
	const n, size = 200, 64 << 10
	s := newService(t, serviceOptions{})
	release := make(chan struct{})
	host.Handle(s.subscription("t", settings.SubscribeOptions{ReceiverBytes: 2 * size}, host.Window(1, size)), func(context.Context, *host.Message[[]byte]) error {
		<-release
		return nil
	})
	s.Start()
	s.put("t", texts(slices.Repeat([]string{strings.Repeat("x", size)}, n)...)...)
	s.b.Await(s.topic("t"), "the consumer stops asking for messages", func(stats pulsarbroker.Stats) bool {
		c := stats.Subscriptions[sub].Consumers
		return len(c) == 1 && c[0].Permits <= 0 && c[0].Unacked > 0 && c[0].Unacked < n/4
	})
	close(release)
	s.awaitBacklog(0)
	s.stop(0)
}

func TestUnansweredAckIsSentAgain(t *testing.T) {
	t.Parallel()
	p := proxy.Start(t, broker.Broker(t).Address())
	s := newService(t, serviceOptions{url: p.URL(), set: func(set *settings.Settings) { set.OperationTimeout = core.Duration(5 * time.Second) }})
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil))
	s.Start()
	p.Drop(proxy.ToServer, proxy.Ack, 1)
	s.put("t", texts("x")...)
	s.expectRuns(1, "x")
	s.awaitBacklog(0)
	s.stop(0)
}

func TestInterruptedSeekMayHaveMoved(t *testing.T) {
	t.Parallel()
	p := proxy.Start(t, broker.Broker(t).Address())
	s := newService(t, serviceOptions{url: p.URL()})
	s.b.CreatePartitioned(s.topic("t"), 2)
	orders := s.subscription("t", settings.SubscribeOptions{})
	s.Handle(orders, servicetest.Always(nil))
	s.Start()
	p.CutAt(proxy.ToServer, proxy.Seek, 2, proxy.Before)
	err := orders.Seek(t.Context(), host.Earliest())
	if e, ok := errors.AsType[*host.SeekError](err); !ok || !e.MaybeMoved {
		t.Errorf("got %v, want MaybeMoved", err)
	}
	s.put("t", texts("x", "x")...)
	s.expectRuns(1, "x", 1, "x")
	s.Stop()
}
