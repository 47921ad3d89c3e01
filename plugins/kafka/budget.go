// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// fetchTarget is how much memory the client's buffered records should take. It is also the most
	// that one fetch asks for.
	fetchTarget = 4 << 20
	// fetchLimit is the size of the client's buffered records at which it stops decompressing.
	fetchLimit = 2 * fetchTarget
	// minFetchBytes is the least that a fetch asks for. A broker returns at least one batch anyway.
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
// budget therefore stops decompressing at fetchLimit. So that little is fetched twice, it also
// adapts the size of the fetches to how much the records expand.
type budget struct {
	decompressor kgo.Decompressor
	fetchBytes   int64 // used only by polled

	// The batches since the last poll.
	compressed, inMemory atomic.Int64
}

func newBudget() *budget {
	return &budget{decompressor: kgo.DefaultDecompressor(), fetchBytes: fetchTarget}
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
	if m.NumRecords > 0 { // it is also called for a batch that Decompress refused
		b.compressed.Add(int64(m.CompressedBytes))
		b.inMemory.Add(int64(m.UncompressedBytes + m.NumRecords*recordOverhead))
	}
}

// polled renews the budget after a poll has emptied the client's buffer.
func (b *budget) polled(client *kgo.Client) {
	compressed, inMemory := b.compressed.Swap(0), b.inMemory.Swap(0)
	switch {
	case inMemory > fetchTarget:
		b.fetchBytes = max(min(b.fetchBytes, compressed)*fetchTarget/inMemory, minFetchBytes)
	case inMemory > 0 && inMemory < fetchTarget*2/3:
		// Grow slowly, because the next fetch is already on its way and cannot show the effect.
		b.fetchBytes = min(b.fetchBytes+b.fetchBytes/4, fetchTarget)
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
