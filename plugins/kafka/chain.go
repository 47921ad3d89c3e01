// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// link is a record's position in a chain of ordered publishes, or zero if it is in none. See [pluginapi.Outgoing].
//
// Idempotent writes keep a partition's order only among the records that the client has buffered: if one
// fails, so do the later ones. Links extend that guarantee to records that are published afterwards.
type link struct{ chain, index uint64 }

func (p publish) chained() bool { return p.link.chain != 0 }

// breaksChain reports whether the record before p in its ordered chain is missing. If it is not missing,
// p becomes the chain's last record.
func (d *destination) breaksChain(p publish) bool {
	if p.link.index > 0 && p.link != d.next {
		return true
	}
	d.next = link{p.link.chain, p.link.index + 1}
	return false
}

// refuseChained refuses each chained record for which the callback returns true, and returns all other records.
func refuseChained(round []publish, broken func(publish) bool) []publish {
	return slices.DeleteFunc(round, func(p publish) bool {
		if !p.chained() || !broken(p) {
			return false
		}
		text := "publish to " + p.record.Topic + ": an earlier message was not confirmed; send that one first"
		p.done(p.index, pluginapi.Refused(&core.Fault{Code: core.FaultCanceled, Message: text}))
		return true
	})
}

// responseGate is a client hook that delays broker responses while a chain of ordered records is being buffered.
// The client accepts records one by one. If the first ones failed before the last ones were buffered, the last
// ones would be stored out of order. Code that holds the buffering lock must never wait for a response.
type responseGate struct{ buffering sync.RWMutex }

// OnBrokerRead implements [kgo.HookBrokerRead].
func (g *responseGate) OnBrokerRead(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	g.buffering.RLock()
	defer g.buffering.RUnlock()
}

// produce is like the client's ProduceSync. There must be at least one record.
func (g *responseGate) produce(ctx context.Context, client *kgo.Client, records []*kgo.Record) kgo.ProduceResults {
	results := make(kgo.ProduceResults, 0, len(records))
	waiting, finish := context.WithCancel(context.WithoutCancel(ctx))
	defer finish()
	collect := func(r *kgo.Record, err error) { // the client never calls this concurrently
		results = append(results, kgo.ProduceResult{Record: r, Err: err})
		if len(results) == len(records) {
			finish()
		}
	}
	g.buffering.Lock()
	for _, r := range records {
		client.Produce(ctx, r, collect)
	}
	g.buffering.Unlock()
	_ = client.Flush(waiting) // send without lingering; Flush fails only if other topics still have records
	<-waiting.Done()
	return results
}
