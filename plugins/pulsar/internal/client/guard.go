// SPDX-License-Identifier: Apache-2.0

package client

import (
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	liblog "github.com/apache/pulsar-client-go/pulsar/log"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"
)

// guard keeps the library from acking messages that it has not delivered. No option turns
// those acks off, but the library calls its logger before each, on the same goroutine.
//
// The library also acks messages that precede the target of a seek, so the feed replaces a
// consumer after a seek.
type guard struct {
	log  *slog.Logger
	lost *pluginapi.LossCounter

	topics     sync.Map // the topic of each open consumer, by consumer ID
	binaryKeys sync.Map // topics for which a binary key has already been logged
	watches    entryWatches
}

// buffer holds an entry that the library is about to read.
type buffer interface {
	ReadableSlice() []byte
	Clear()
	Write([]byte)
}

// observe handles the library's log lines that concern the guard, and reports whether this line was one.
func (g *guard) observe(text string, fields liblog.Fields) bool {
	switch chunk, removing := strings.CutPrefix(text, "Removing chunk message-id"); {
	case removing:
		g.onChunkRemoval(chunk, fields)
	case text == "Discarding corrupted message":
		g.onCorruptEntry(fields)
	case text == "Connected consumer":
		g.topics.Store(fields["consumerID"], fields["topic"])
		g.watches.onConnected(fields)
	case strings.HasPrefix(text, "Closing consumer="):
		g.topics.Delete(fields["consumerID"])
	default:
		return false
	}
	return true
}

// onEntry passes an entry to its entryWatch, if any, and repairs the entry in place.
func (g *guard) onEntry(command proto.Message, b buffer) {
	var e message.Entry
	parsed := e.Parse(b.ReadableSlice())
	g.watches.onEntry(command, e.Chunks())
	if !parsed {
		return
	}
	if e.BinaryKey() {
		g.warnOfBinaryKey(command)
	}
	if repaired := e.Repair(); repaired != nil {
		b.Clear()
		b.Write(repaired)
	}
}

func (g *guard) warnOfBinaryKey(command proto.Message) {
	m, ok := subcommand(command, "message").(interface{ GetConsumerId() uint64 })
	if !ok {
		return
	}
	topic, _ := g.topics.Load(m.GetConsumerId())
	if _, warned := g.binaryKeys.LoadOrStore(topic, true); !warned {
		g.log.Warn("Pulsar message has a binary key, which is delivered and republished as base64 text", "topic", topic,
			"fix", "decode the key in consumers of forwarded messages and dead letters, or publish text keys")
	}
}

// onChunkRemoval ends the library's chunk timer goroutine before it acks anything. The timer cannot
// distinguish an abandoned message from one whose other chunks wait at the broker because our queue is
// full. Ending the goroutine is safe, because it has no other work and unlocks in deferred calls.
func (g *guard) onChunkRemoval(chunk string, fields liblog.Fields) {
	if strings.Contains(string(debug.Stack()), ".discardChunkIfExpire(") {
		g.log.Warn("Pulsar message is still missing chunks and stays unacked",
			"topic", fields["topic"], "subscription", fields["subscription"], "position", chunk,
			"fix", "none if the subscription is paused or behind; if the producer failed in mid-message, expire the message")
		runtime.Goexit()
	}
	g.discarded(fields, chunk, "it is a chunk of a message that its producer began again", "check that the second copy was delivered")
}

// onCorruptEntry keeps a corrupt entry unacked. It changes the ID that the library is about to ack to -1:-1,
// which precedes all entries. A redelivery may be intact, or another client may support the entry's codec.
func (g *guard) onCorruptEntry(fields liblog.Fields) {
	reason := fmt.Sprintf("it is corrupt (%v)", fields["validationError"])
	id, ok := fields["msgID"].(entryID)
	if !ok {
		g.discarded(fields, fields["msgID"], reason, fixVersion)
		return
	}
	g.log.Warn("Pulsar message cannot be read and stays unacked", "topic", fields["topic"], "subscription", fields["subscription"],
		"position", fmt.Sprintf("%d:%d", id.GetLedgerId(), id.GetEntryId()), "error", reason+"; consume it with another client, or expire it")
	m := id.ProtoReflect()
	for _, name := range []protoreflect.Name{"ledgerId", "entryId"} {
		m.Set(m.Descriptor().Fields().ByName(name), protoreflect.ValueOfUint64(math.MaxUint64))
	}
}

func (g *guard) discarded(fields liblog.Fields, id any, reason, fix string) {
	g.lost.Add(1)
	g.log.Error("Pulsar message was discarded by the client library", "code", "L-LOST",
		"topic", fields["topic"], "subscription", fields["subscription"], "position", id,
		"lost", g.lost.Total(), "error", reason, "fix", fix)
}
