// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"encoding/hex"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// These limit the size of one transaction, so that it takes far less time than callTimeout.
const (
	maxBatch      = 1000
	maxBatchBytes = 4 << 20
)

// storeQuery publishes a batch. Its transaction-local settings make the commit durable, send the commit's
// warnings to the client, and let the server notice a client that disconnects before the commit.
const storeQuery = `SELECT longshore_queue.store($1, $2, $3, $4, $5, $6, true) FROM (SELECT
	set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true),
	set_config('client_min_messages', 'warning', true),
	set_config('lock_timeout', '` + lockTimeout + `', true),
	set_config('tcp_keepalives_idle', '10', true),
	set_config('tcp_keepalives_interval', '2', true)
	OFFSET 0) settings`

var (
	errAborted     = &core.Fault{Code: core.FaultCanceled, Transient: true, Message: "the publish was aborted"}
	errInterrupted = &core.Fault{Code: core.FaultTimeout, Transient: true, Message: "the publish was aborted, and may have been stored"}
	errChainBroken = &core.Fault{Code: core.FaultCanceled, Transient: true, Message: "an earlier message of the chain was not stored"}
)

// publisher stores each topic's messages in order, in one transaction for each batch.
type publisher struct {
	db     *database
	schema *schema
	queue  *driver.SendQueue[string, outgoing]

	mu     sync.Mutex
	epoch  *epoch
	chains map[string]chainLink // for each topic, the link expected next in its chain of ordered publishes
}

// An epoch groups the publishes between two calls of AbortPublishes, so that they can be aborted together.
type epoch struct {
	ctx     context.Context //nolint:containedctx // canceled by abort
	abort   context.CancelFunc
	sending sync.RWMutex // each query holds a read lock, so that an abort can wait for running queries
}

type chainLink struct{ chain, index uint64 }

type outgoing struct {
	pluginapi.Outgoing
	epoch *epoch
	done  func(pluginapi.Receipt)
}

func newPublisher(db *database, schema *schema) *publisher {
	p := &publisher{db: db, schema: schema, chains: make(map[string]chainLink)}
	p.epoch = p.newEpoch()
	p.queue = driver.NewSendQueue(p.sendAll)
	return p
}

func (p *publisher) newEpoch() *epoch {
	e := new(epoch)
	e.ctx, e.abort = context.WithCancel(p.db.open)
	return e
}

func (p *publisher) Send(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	p.mu.Lock()
	current := p.epoch
	p.mu.Unlock()
	byTopic := make(map[string][]outgoing)
	for i, m := range msgs {
		byTopic[m.Message.Name] = append(byTopic[m.Message.Name], outgoing{m, current, func(r pluginapi.Receipt) { done(i, r) }})
	}
	for topic, batch := range byTopic {
		p.queue.Add(topic, batch...)
	}
}

// AbortPublishes cancels all pending publishes. It waits only for running queries to reset their connections.
func (p *publisher) AbortPublishes(context.Context) error {
	p.mu.Lock()
	aborted := p.epoch
	p.epoch = p.newEpoch()
	p.mu.Unlock()
	aborted.abort()
	aborted.sending.Lock()
	defer aborted.sending.Unlock()
	return nil
}

func (p *publisher) sendAll(topic string, queued []outgoing, _ <-chan struct{}) {
	for len(queued) > 0 {
		n, bytes := 0, 0
		for n < min(len(queued), maxBatch) && bytes < maxBatchBytes && queued[n].epoch == queued[0].epoch {
			bytes += queued[n].Message.Size()
			n++
		}
		p.sendBatch(topic, queued[:n])
		queued = queued[n:]
	}
}

func (p *publisher) sendBatch(topic string, batch []outgoing) {
	p.mu.Lock()
	next := p.chains[topic]
	p.mu.Unlock()
	var accepted []outgoing
	for _, m := range batch {
		switch link := (chainLink{m.Chain, m.ChainIndex}); {
		case m.Chain == 0:
		case m.ChainIndex == 0 || link == next:
			next = chainLink{m.Chain, m.ChainIndex + 1}
		default:
			m.done(pluginapi.Refused(errChainBroken))
			continue
		}
		accepted = append(accepted, m)
	}
	if len(accepted) == 0 {
		return
	}
	err := p.store(topic, accepted)
	if err == nil && next.chain != 0 {
		p.mu.Lock()
		p.chains[topic] = next
		p.mu.Unlock()
	}
	receipt := driver.Receipt(err)
	for _, m := range accepted {
		m.done(receipt)
	}
}

func (p *publisher) store(topic string, batch []outgoing) error {
	e := batch[0].epoch
	e.sending.RLock()
	defer e.sending.RUnlock()
	if e.ctx.Err() != nil {
		return errAborted
	}
	err := p.schema.ensure(e.ctx)
	if err == nil {
		err = p.db.use(e.ctx, func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, p.db.inSchema(storeQuery), storeArguments(topic, batch)...)
			return err
		})
	}
	if err != nil && e.ctx.Err() != nil {
		return errInterrupted
	}
	return err
}

// storeArguments builds storeQuery's arguments. It selects the extended protocol, so the server logs no payloads.
func storeArguments(topic string, batch []outgoing) []any {
	n := len(batch)
	payloads, keys, dedupIDs := make([][]byte, n), make([][]byte, n), make([][]byte, n)
	headers, delays := make([]string, n), make([]pgtype.Interval, n)
	for i, m := range batch {
		payloads[i] = m.Message.Payload
		if payloads[i] == nil {
			payloads[i] = []byte{}
		}
		headers[i] = headerLiteral(m.Message.Headers)
		keys[i], _ = m.Message.Headers.Get("partition-key")
		delays[i] = pgtype.Interval{Microseconds: m.DeliverAfter.Microseconds(), Valid: m.DeliverAfter > 0}
		if m.DedupID != "" {
			dedupIDs[i] = []byte(m.DedupID)
		}
	}
	return []any{pgx.QueryExecModeCacheDescribe, topic, payloads, headers, keys, delays, dedupIDs}
}

// headerLiteral returns names and values as a literal of bytea[]. PostgreSQL has no arrays of
// arrays with different lengths.
func headerLiteral(headers core.Headers) string {
	literal := []byte{'{'}
	for i, h := range headers {
		if i > 0 {
			literal = append(literal, ',')
		}
		literal = hex.AppendEncode(append(literal, `\\x`...), []byte(h.Name))
		literal = hex.AppendEncode(append(literal, `,\\x`...), h.Value)
	}
	return string(append(literal, '}'))
}
