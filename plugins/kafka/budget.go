// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// minFetchTarget and maxFetchTarget are the lower and upper bounds of budget.target.
	minFetchTarget = 512 << 10
	maxFetchTarget = 4 << 20
	// fetchLimit is how many bytes of records the client may buffer before decompression stops.
	fetchLimit = 2 * maxFetchTarget
	// minFetchBytes is the minimum size of a fetch. A broker returns at least one batch anyway.
	minFetchBytes = 8 << 10
	// partitionsPerFetch is how many partitions with a backlog share a fetch.
	partitionsPerFetch = 4
	// recordOverhead is about the size of a kgo.Record, which is most of a small record's memory.
	recordOverhead = 200
)

// errOverBudget makes the client drop the rest of a partition's response, and fetch it again later.
var errOverBudget = errors.New("too many records are buffered")

// budget limits the memory of the records that the client buffers between two polls.
//
// Kafka limits a fetch by its compressed size, and the client decompresses all of it at once. A
// budget therefore stops decompressing at fetchLimit. The rest has to be fetched again, so the budget
// also adapts the fetch size to the compression ratio.
type budget struct {
	decompressor kgo.Decompressor

	// These are used only by the goroutine that polls.
	target     int64 // the desired memory use of the buffered records; also caps fetchBytes
	fetchBytes int64 // the size limit of one fetch

	// These count the bytes of the batches read since the last poll.
	compressed, inMemory atomic.Int64
}

func newBudget() *budget {
	return &budget{decompressor: kgo.DefaultDecompressor(), target: minFetchTarget, fetchBytes: minFetchTarget}
}

func (b *budget) options() []kgo.Opt {
	return []kgo.Opt{
		kgo.WithDecompressor(b), kgo.WithHooks(b),
		kgo.FetchMaxBytes(int32(b.fetchBytes)), kgo.FetchMaxPartitionBytes(int32(b.fetchBytes / partitionsPerFetch)),
	}
}

// Decompress implements [kgo.Decompressor].
func (b *budget) Decompress(batch []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if b.inMemory.Load() >= fetchLimit {
		return nil, errOverBudget
	}
	return b.decompressor.Decompress(batch, codec)
}

// OnFetchBatchRead implements [kgo.HookFetchBatchRead].
func (b *budget) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	if m.NumRecords > 0 { // the client also calls this hook for a batch that Decompress refused
		b.compressed.Add(int64(m.CompressedBytes))
		b.inMemory.Add(int64(m.UncompressedBytes + m.NumRecords*recordOverhead))
	}
}

// adapt adjusts b.target. The target stays small unless small fetches limit throughput, as they do with a
// fast handler or a distant broker. The argument starved is true if the consumer had to wait for a fetch
// although the broker had a backlog.
func (b *budget) adapt(starved bool) {
	if starved {
		b.target = min(b.target+b.target/4, maxFetchTarget)
	} else {
		// Shrink slowly, so that few polls have to wait for a fetch.
		b.target = max(b.target-b.target/32, minFetchTarget)
	}
}

// polled resets the byte counts and adjusts the fetch size, after a poll has emptied the client's buffer.
func (b *budget) polled(client *kgo.Client) {
	compressed, inMemory := b.compressed.Swap(0), b.inMemory.Swap(0)
	switch {
	case inMemory > b.target:
		b.fetchBytes = max(min(b.fetchBytes, compressed)*b.target/inMemory, minFetchBytes)
	case inMemory > 0 && inMemory < b.target*2/3:
		// Grow slowly, because the next fetch is already in flight with the old size.
		b.fetchBytes = min(b.fetchBytes+b.fetchBytes/4, b.target)
	}
	client.UpdateFetchMaxBytes(int32(b.fetchBytes), int32(b.fetchBytes/partitionsPerFetch))
}

// memoryOf estimates the memory that a fetched record takes.
func memoryOf(r *kgo.Record) int {
	n := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}
