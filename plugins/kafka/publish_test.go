// SPDX-License-Identifier: Apache-2.0

//go:build integration

package kafka_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func incompressible(size int) string {
	b := make([]byte, size)
	_, _ = rand.Read(b) // never fails
	return string(b)
}

// describe formats a record so that a null key or value looks different from an empty one.
func describe(r *kgo.Record) string { return fmt.Sprintf("%#v %#v %q", r.Key, r.Value, r.Headers) }

func TestRecordsKeepTheirKeysValuesAndHeadersBothWays(t *testing.T) {
	f := setup(t, 1)
	records := []*kgo.Record{
		{Value: []byte("plain")},
		{Key: []byte{}, Value: []byte{}},
		{Key: []byte("\xff\x00")},
		{Key: []byte("k"), Value: []byte("v"), Headers: []kgo.RecordHeader{
			{Key: "b", Value: []byte("\xff")}, {Key: "partition-key", Value: []byte("own")}, {Key: "b", Value: []byte{}},
		}},
	}
	f.must(f.client.ProduceSync(f.ctx, records...).FirstErr())
	r := f.connect().subscribe()
	ds := r.take(len(records))
	servicetest.Expect(t, "messages", servicetest.Texts(ds), f.name+" plain", f.name+"  partition-key=",
		f.name+"  partition-key=\xff\x00 null-value=true", f.name+" v b=\xff partition-key=own b= partition-key=k")
	for _, d := range ds {
		r.publish(pluginapi.Outgoing{Message: d.Message})
	}
	for i, copied := range f.records(2 * len(records))[len(records):] {
		if got, want := describe(copied), describe(records[i]); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestKeysGoToTheSamePartitionsAsWithOtherClients(t *testing.T) {
	t.Parallel()
	const partitions = 7
	// The default partitioner's hashes come from Utils.toPositive(Utils.murmur2(key)) in Kafka's
	// Java client. The librdkafka hashes are standard CRC-32 checksums.
	for partitioner, hashes := range map[string]map[string]uint32{
		"":           {"a": 584102524, "order-17": 1568318961, "customer-42": 1604496153, "xyz": 126212138},
		"librdkafka": {"a": 3904355907, "order-17": 1525286420, "customer-42": 1241360405, "xyz": 3951999591},
	} {
		t.Run(cmp.Or(partitioner, "default"), func(t *testing.T) {
			f := setup(t, partitions)
			f.settings.Partitioner = partitioner
			e := f.connect()
			for key := range hashes {
				e.publish(servicetest.Message(f.name, "", "Partition-Key", key))
			}
			for _, r := range f.records(len(hashes)) {
				if want := int32(hashes[string(r.Key)] % partitions); r.Partition != want {
					t.Errorf("%s: got partition %d, want %d", r.Key, r.Partition, want)
				}
			}
		})
	}
}

func TestPublishesAreIdempotentAndCompressed(t *testing.T) {
	t.Parallel()
	for codec, want := range map[string]uint8{"none": 0, "gzip": 1, "": 2, "lz4": 3, "zstd": 4} {
		t.Run(cmp.Or(codec, "default"), func(t *testing.T) {
			f := setup(t, 1)
			f.settings.Compression = codec
			f.connect().publish(servicetest.Message(f.name, strings.Repeat("a", 1000)))
			if r := f.records(1)[0]; r.Attrs.CompressionType() != want || r.ProducerID < 0 {
				t.Errorf("got codec %d and producer id %d, want codec %d and an id", r.Attrs.CompressionType(), r.ProducerID, want)
			}
		})
	}
}

func TestABadRecordIsRefusedAloneAndOthersKeepTheirOrder(t *testing.T) {
	f := setup(t, 0)
	f.create(f.name, 1, map[string]*string{"max.message.bytes": new("4096"), "cleanup.policy": new("compact")})
	const tooLarge, keyless, total = 10, 25, 40
	var msgs []pluginapi.Outgoing
	var want, got []string
	for i := range total {
		key, payload := strconv.Itoa(i), incompressible(500) // each record fits the size limit, but a batch of them does not
		switch i {
		case tooLarge:
			msgs = append(msgs, servicetest.Message(f.name, incompressible(5000), "partition-key", key))
		case keyless:
			msgs = append(msgs, servicetest.Message(f.name, payload))
		default:
			msgs, want = append(msgs, servicetest.Message(f.name, payload, "partition-key", key)), append(want, key)
		}
	}
	receipts := f.connect().send(msgs...)
	for i, r := range receipts {
		if bad := i == tooLarge || i == keyless; bad && r.Status != pluginapi.ReceiptRefused || !bad && r.Status != pluginapi.ReceiptConfirmed {
			t.Fatalf("message %d: got %v: %v", i, r.Status, r.Fault)
		}
	}
	f.expectFault(receipts[tooLarge].Fault, core.FaultTooLarge, "max.message.bytes")
	f.expectFault(receipts[keyless].Fault, core.FaultInvalid, "partition-key")
	for _, r := range f.records(len(want)) {
		got = append(got, string(r.Key))
	}
	servicetest.Expect(t, "keys", got, want...)
}

// The payload is twice the default limit of both the transport and the topic.
func TestARecordThatFitsOnlyCompressedIsForwardedAndDeadLettered(t *testing.T) {
	f := setup(t, 1)
	payload := strings.Repeat(`{"sku":"A-17","count":3},`, 2<<20/25)
	f.produceWith(f.newClient(kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(4<<20)), 0, "forward"+payload, "fail"+payload)
	f.create(f.name+"-out", 1, nil)
	s, e := f.service()
	host.Handle(inGroup(e, f.name), func(_ context.Context, m *host.Message[[]byte]) error {
		if bytes.HasPrefix(m.Value, []byte("fail")) {
			return errors.New("no such article")
		}
		return nil
	}, host.Forward(e.To(f.name+"-out")), host.MaxAttempts(1), host.DeadLetterTo(e.To(f.name+"-out")))
	s.Start()
	f.awaitCommit(0, 2)
	s.Stop()
	f.name += "-out"
	var got []string
	for _, r := range f.records(2) {
		i := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == core.ReasonHeader })
		got = append(got, fmt.Sprintf("%.20s, with a reason: %t", strings.TrimSuffix(string(r.Value), payload), i >= 0))
	}
	slices.Sort(got)
	servicetest.Expect(t, "records", got, "fail, with a reason: true", "forward, with a reason: false")
}

func TestARecordThatIsTooLargeEvenCompressedIsRefusedAlone(t *testing.T) {
	f := setup(t, 1)
	receipts := f.connect().send(servicetest.Message(f.name, "a"), servicetest.Message(f.name, incompressible(2<<20)),
		servicetest.Message(f.name, strings.Repeat("b", 2<<20)), servicetest.Message(f.name, "c"))
	f.expectFault(receipts[1].Fault, core.FaultTooLarge, "max.message.bytes")
	var got []string
	for _, r := range f.records(3) {
		got = append(got, string(r.Value[:1]))
	}
	servicetest.Expect(t, "records", got, "a", "b", "c")
}

func TestMissingTopicsAreCreatedOnlyWithAutoCreate(t *testing.T) {
	f := setup(t, 0)
	e := f.connect()
	_, err := e.trySubscribe(f.name, settings.SubscribeOptions{})
	f.expectFault(err, core.FaultNotFound, "auto_create")
	receipt := e.send(servicetest.Message(f.name, "a"))[0]
	f.expectFault(receipt.Fault, core.FaultNotFound, "auto_create")
	if receipt.Status != pluginapi.ReceiptRefused {
		t.Errorf("got the receipt %v", receipt.Status)
	}

	f.settings.AutoCreate = true
	f.connect().subscribe().publish(servicetest.Message(f.name+"-out", "a"))
	f.awaitPartitions(f.name, defaultPartitions)
	f.awaitPartitions(f.name+"-out", defaultPartitions)
}
