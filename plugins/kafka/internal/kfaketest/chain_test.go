// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
)

// failProduces answers a produce request with the error that fail returns for its batch, unless that is nil.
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

// sendChain publishes the numbers from first up to end as a chain, in several calls. It returns the
// first number that was not confirmed.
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
			return kerr.MessageTooLarge // the transport sends the halves
		}
		return nil
	})
	conn, err := servicetest.Configure(t, kafka.New(), c.settings(), nil, new(servicetest.Log)).Connect(c.ctx, nil)
	c.must(err)
	defer conn.Close(c.ctx)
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
