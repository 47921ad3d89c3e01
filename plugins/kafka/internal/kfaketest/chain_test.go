// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
)

// failProduces makes the broker reject each produce request for which the callback returns an error.
func (c *cluster) failProduces(fail func(batch []byte) *kerr.Error) {
	c.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		to := r.(*kmsg.ProduceRequest).Topics[0]
		err := fail(to.Partitions[0].Records)
		if err == nil {
			return nil, nil, false
		}
		partition := kmsg.NewProduceResponseTopicPartition()
		partition.ErrorCode = err.Code
		response := r.ResponseKind().(*kmsg.ProduceResponse)
		response.Topics = []kmsg.ProduceResponseTopic{
			{Topic: to.Topic, TopicID: to.TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{partition}},
		}
		return response, nil, true
	})
}

// sendChain publishes the numbers in [first, end) as one ordered chain, over several Publish calls.
// It returns the first number that was not confirmed.
func (c *cluster) sendChain(conn pluginapi.Conn, chain uint64, first, end int) int {
	const perCall = 4
	receipts := make([]pluginapi.Receipt, end)
	for from := first; from < end; from += perCall {
		var call []pluginapi.Outgoing
		for n := from; n < min(from+perCall, end); n++ {
			m := servicetest.Message(topic, strconv.Itoa(n))
			m.Chain, m.ChainIndex = chain, uint64(n-first)
			call = append(call, m)
		}
		copy(receipts[from:], servicetest.Publish(c.ctx, c.t, conn, call...))
	}
	for first < end && receipts[first].Status == pluginapi.ReceiptConfirmed {
		first++
	}
	return first
}

func TestChainsKeepTheirOrderWhenTheBrokerRejectsBatches(t *testing.T) {
	t.Parallel()
	const total = 100
	c := newCluster(t, 1)
	random := rand.New(rand.NewPCG(1, 2))
	c.failProduces(func(raw []byte) *kerr.Error {
		var batch kmsg.RecordBatch
		if err := batch.ReadFrom(raw); err != nil {
			t.Error(err)
		}
		switch draw := random.IntN(5); {
		case draw == 0:
			return kerr.TopicAuthorizationFailed
		case draw == 1 && batch.NumRecords > 1:
			return kerr.MessageTooLarge // the transport splits the batch and resends each half
		}
		return nil
	})
	conn := c.connect(c.settings(), new(logtest.Log))
	var chains uint64
	for next := 0; next < total; {
		chains++
		next = c.sendChain(conn, chains, next, total)
	}
	if chains == 1 {
		t.Error("no chain failed")
	}
	m := c.join()
	for n := range total {
		m.expect(strconv.Itoa(n))
	}
}

// The client sends a full batch immediately, while the rest of a long chain is still being buffered. If that
// batch is rejected, the rest must fail too, or it would be stored without its predecessors.
func TestBatchThatIsRejectedEarlyFailsTheRestOfALongChain(t *testing.T) {
	t.Parallel()
	const chains = 3
	length := 50_000
	if testing.Short() {
		length = 5_000
	}
	c := newCluster(t, 1)
	conn := c.connect(c.settings(), new(logtest.Log))
	messages := slices.Repeat([]pluginapi.Outgoing{servicetest.Message(topic, "small")}, length)
	halfBatch := make([]byte, 600<<10)
	messages[1].Message.Payload, messages[2].Message.Payload = halfBatch, halfBatch
	for chain := range uint64(chains) {
		for i := range messages {
			messages[i].Chain, messages[i].ChainIndex = chain+1, uint64(i)
		}
		if r := servicetest.Publish(c.ctx, t, conn, messages[0])[0]; r.Status != pluginapi.ReceiptConfirmed {
			t.Fatal(r.Fault)
		}
		c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.TopicAuthorizationFailed})
		servicetest.Publish(c.ctx, t, conn, messages[1:]...)
	}
	if got := c.stored(); got != chains {
		t.Errorf("got %d records, want only the first of each of the %d chains", got, chains)
	}
}
