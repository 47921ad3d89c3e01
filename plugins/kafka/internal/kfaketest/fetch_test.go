// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

func roomFor(messages int) pluginapi.Room {
	return pluginapi.Room{Messages: messages, Bytes: servicetest.AmpleRoom.Bytes}
}

// One key fills the window and has a large backlog. The test simulates a slow handler by freeing one slot
// for each periodic metadata request. The other partition must still get its turn soon.
func TestBusyKeyDoesNotStarveAnotherPartition(t *testing.T) {
	t.Parallel()
	const window = 1024
	c := newCluster(t, 2)
	c.produce(0, slices.Repeat([]string{"busy"}, 50_000)...)
	m := c.join()
	for i := range window {
		m.next(roomFor(window - i))
	}
	c.produce(1, "other 1", "other 2", "other 3")

	var waitedFor int
	for partitionOf(m.next(roomFor(1))) == 0 {
		waitedFor++
		if waitedFor > 20 {
			t.Fatal("the other partition waits behind the busy key")
		}
		c.awaitRequests(kmsg.Metadata, 1)
	}
	for _, want := range []string{"other 2", "other 3"} {
		if got := string(m.next(roomFor(1)).Message.Payload); got != want {
			t.Errorf("got %q, want %q from the partition with fewer unacked records", got, want)
		}
	}
}

func TestPausedPartitionContinuesInOrder(t *testing.T) {
	t.Parallel()
	const records = 3000
	c := newCluster(t, 2)
	value := func(i int) string { return fmt.Sprintf("%04000d", i) }
	for i := 0; i < records; i += 100 {
		var values []string
		for j := range 100 {
			values = append(values, value(i+j))
		}
		c.produce(0, values...)
	}
	m := c.join()
	for i := range records {
		d := m.next(roomFor(1))
		if got := string(d.Message.Payload); got != value(i) {
			t.Fatalf("got the record %s, want %d", strings.TrimLeft(got, "0"), i)
		}
		m.ack(d)
		if i < 2 { // consume slowly at first, so that the transport pauses the partition
			c.awaitRequests(kmsg.Metadata, 1)
		}
	}
	c.awaitCommit(0, records)
	m.log.ExpectNoWarnings(t)
}

// The compressed backlog fits in one fetch, so the second fetch's offset shows how much was decompressed.
func TestCompressedBacklogIsDecompressedALittleAtATime(t *testing.T) {
	t.Parallel()
	const records, recordSize = 128, 256 << 10
	c := newCluster(t, 1)
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...), kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.DisableClientMetrics())
	c.must(err)
	defer producer.Close()
	for i := range records {
		value := make([]byte, recordSize)
		value[0] = byte(i)
		c.must(producer.ProduceSync(c.ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr())
	}
	var secondFrom atomic.Int64
	c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Observe: true, When: func(r kmsg.Request) bool {
		for _, t := range r.(*kmsg.FetchRequest).Topics {
			secondFrom.CompareAndSwap(0, t.Partitions[0].FetchOffset)
		}
		return false
	}})

	m := c.join()
	for i := range records {
		d := m.next(servicetest.AmpleRoom)
		if got := d.Message.Payload[0]; got != byte(i) {
			t.Fatalf("got the record %d, want %d", got, i)
		}
		m.ack(d)
	}
	waittest.Until(t, "a second fetch", func() bool { return secondFrom.Load() > 0 })
	if got := secondFrom.Load() * recordSize; got > 9<<20 {
		t.Errorf("the first fetch was decompressed to %d MiB, want at most 9", got>>20)
	}
	m.log.ExpectNoWarnings(t)
}

func TestRecordsThatRetentionDeletedAreCountedAsLost(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.produce(0, "a", "b", "c", "d")
	c.commit(0, 1)
	c.must(c.DeleteRecords(topic, 0, 3))
	handled := make(chan string, 1)
	s := c.replica(func(_ context.Context, value string) error {
		handled <- value
		return nil
	})
	if got := waittest.Receive(t, handled); got != "d" {
		t.Errorf("got %q, want the oldest remaining record", got)
	}
	waittest.Count(t, "lost messages", 2, func() int { return int(s.Health().Endpoints[0].Lost) })
}

// After OffsetOutOfRange, the client rewinds by only one minute. The unacked record is an hour old, so the
// transport must rewind further itself.
func TestTruncationRedeliversTheUnackedRecordsBeforeIt(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.must(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: topic, Value: []byte("unacked"), Timestamp: time.Now().Add(-time.Hour)}).FirstErr())
	c.produce(0, "recent")
	m := c.join()
	m.expect("unacked")
	m.expect("recent")

	c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: topic, Err: kerr.OffsetOutOfRange})
	m.ack(m.expect("unacked"))
	m.ack(m.expect("recent"))
	m.awaitLog("was truncated")
	c.awaitCommit(0, 2)
}

func TestRecordsLargerThanAFetchArriveFromEveryPartition(t *testing.T) {
	t.Parallel()
	const partitions, each, recordSize = 3, 2, 900 << 10
	c := newCluster(t, partitions)
	value := make([]byte, recordSize)
	_, _ = rand.Read(value) // random data does not compress
	for i := range int32(partitions * each) {
		c.must(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: topic, Partition: i % partitions, Value: value}).FirstErr())
	}
	m := c.join()
	for range partitions * each {
		d := m.next(servicetest.AmpleRoom)
		if !slices.Equal(d.Message.Payload, value) {
			t.Fatalf("got a different payload, of %d bytes", len(d.Message.Payload))
		}
		m.ack(d)
	}
	for id := range int32(partitions) {
		c.awaitCommit(id, each)
	}
}
