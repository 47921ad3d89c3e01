// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"

	lib "github.com/apache/pulsar-client-go/pulsar"
	liblog "github.com/apache/pulsar-client-go/pulsar/log"
	"google.golang.org/protobuf/proto"
)

// entryWatches passes entries to [Client.SubscribeWatching] and [Client.NextCompactedEntry].
type entryWatches struct {
	subscribing sync.Map    // maps a consumerName to its *entryWatch, until the consumer's ID is known
	connected   sync.Map    // maps a consumer ID to its *entryWatch
	used        atomic.Bool // whether a watched consumer ever connected; if not, onEntry can skip its work
}

type entryWatch struct {
	ctx        context.Context
	onEntry    func(id lib.MessageID, chunks int64)
	subscribed chan struct{}
}

// consumerName holds the log fields that identify a consumer before its ID is known.
type consumerName struct{ topic, subscription, name any }

// SubscribeWatching subscribes to one partition. Until ctx is done, it calls onEntry just before the
// library reads each entry, even a corrupt one. The argument chunks is the number of entries that make up the
// entry's message. onEntry must not block.
func (c *Client) SubscribeWatching(ctx context.Context, o *lib.ConsumerOptions, onEntry func(id lib.MessageID, chunks int64)) (lib.Consumer, error) {
	subscribing := &c.events.guard.watches.subscribing
	name := consumerName{o.Topic, o.SubscriptionName, o.Name}
	w := &entryWatch{ctx: ctx, onEntry: onEntry, subscribed: make(chan struct{})}
	for { // consumers with the same name subscribe one at a time, so that their IDs are not mixed up
		other, taken := subscribing.LoadOrStore(name, w)
		if !taken {
			break
		}
		select {
		case <-other.(*entryWatch).subscribed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer close(w.subscribed)
	defer subscribing.Delete(name)
	return c.Subscribe(*o)
}

// NextCompactedEntry waits for the first entry after id in a partition's compacted view, even a corrupt
// entry or a chunk. The reader's name starts with subscription, because permissions can require that prefix.
func (c *Client) NextCompactedEntry(ctx context.Context, partition, subscription string, id lib.MessageID) (lib.MessageID, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	after := position{id.LedgerID(), id.EntryID()}
	next := make(chan lib.MessageID, 1)
	var once sync.Once
	onEntry := func(entry lib.MessageID, _ int64) {
		if after.precedes(position{entry.LedgerID(), entry.EntryID()}) {
			once.Do(func() { next <- entry })
		}
	}
	name := subscription + "-" + rand.Text()
	key := consumerName{partition, name, name}
	subscribing := &c.events.guard.watches.subscribing
	subscribing.Store(key, &entryWatch{ctx: ctx, onEntry: onEntry})
	defer subscribing.Delete(key)

	reader, err := Call(ctx, func() (lib.Reader, error) {
		return c.CreateReader(lib.ReaderOptions{
			Topic: partition, SubscriptionName: name, Name: name,
			StartMessageID:    id,
			ReadCompacted:     true,
			ReceiverQueueSize: 2, // room for two entries, because the broker may first send the entry at id
		})
	})
	if err != nil {
		return nil, err
	}
	defer c.Dispose(ctx, reader)
	select {
	case entry := <-next:
		return entry, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// onConnected records a consumer's ID. The library logs it before the consumer requests messages.
func (ws *entryWatches) onConnected(fields liblog.Fields) {
	w, found := ws.subscribing.Load(consumerName{fields["topic"], fields["subscription"], fields["name"]})
	if !found {
		return
	}
	id := fields["consumerID"]
	ws.used.Store(true)
	ws.connected.Store(id, w)
	context.AfterFunc(w.(*entryWatch).ctx, func() { ws.connected.Delete(id) })
}

func (ws *entryWatches) onEntry(command proto.Message, chunks int64) {
	if !ws.used.Load() {
		return
	}
	m, ok := subcommand(command, "message").(interface {
		proto.Message
		GetConsumerId() uint64
	})
	if !ok {
		return
	}
	if w, found := ws.connected.Load(m.GetConsumerId()); found {
		at := positionIn(m, "message_id")
		w.(*entryWatch).onEntry(lib.NewMessageID(at.ledger, at.entry, -1, 0), chunks)
	}
}
