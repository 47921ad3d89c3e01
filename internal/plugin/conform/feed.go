// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"

	"github.com/longshore-go/longshore/core"
)

// keyPrefix starts the key of every test message. A key identifies one message and is
// stored at the start of its payload. It contains no whitespace, so text-only
// transports can carry it.
const keyPrefix = "conform:"

// Messages creates n test messages addressed to the given name, each with a unique key.
// Payloads are padded to size bytes if the key is shorter.
func (t *Trial) Messages(name string, n, size int) []core.Message {
	ms := make([]core.Message, n)
	for i := range ms {
		payload := fmt.Appendf(nil, "%s%s:%d", keyPrefix, t.ID, t.messageCount.Add(1))
		if pad := size - len(payload); pad > 0 {
			payload = append(payload, ' ')
			payload = append(payload, strings.Repeat("x", pad-1)...)
		}
		t.recordPayload(keyOf(payload), payload)
		ms[i] = core.Message{Name: name, Payload: payload}
	}
	return ms
}

// setPartitionKey gives m a partition key, unless the destination has no headers.
func (t *Trial) setPartitionKey(m *core.Message, key string) {
	if p := t.Info.Publishing; p != nil && p.Headers != core.HeadersNone {
		m.Headers = core.Headers{{Name: "partition-key", Value: []byte(key)}}
	}
}

// keyOf returns the key at the start of payload, or "" if it has none.
func keyOf(payload []byte) string {
	head := string(payload[:min(len(payload), 256)])
	if !strings.HasPrefix(head, keyPrefix) {
		return ""
	}
	key, _, _ := strings.Cut(head, " ")
	return key
}

// Keys returns the key of each message.
func Keys(ms []core.Message) []string {
	keys := make([]string, len(ms))
	for i := range ms {
		keys[i] = keyOf(ms[i].Payload)
	}
	return keys
}

// Feed sends n small messages to the case's subscription and returns their keys.
// Without an injector, it publishes them through p.
func (t *Trial) Feed(p *Process, n int) []string {
	ms := t.Messages(t.feedTarget(), n, 0)
	t.FeedMessages(p, ms)
	return Keys(ms)
}

// feedTarget returns the name to which messages for the subscription are sent.
func (t *Trial) feedTarget() string {
	if t.Subject.Inject != nil {
		return t.Subscription()
	}
	return t.Destination()
}

// FeedMessages sends the messages to the case's subscription and waits until the
// transport has them.
func (t *Trial) FeedMessages(p *Process, ms []core.Message) {
	if t.Subject.Inject == nil {
		pub := p.Publisher()
		all := pub.Publish(Outgoing(ms...)...)
		if t.Info.Publishing.Retains == core.RetainProcess {
			// Do not wait for the last receipt. A transport that keeps messages only in
			// its process may withhold it until that message is delivered.
			pub.awaitConfirmed(all[:len(all)-1])
			return
		}
		pub.awaitConfirmed(all)
		return
	}
	ctx, cancel := t.stepContext()
	defer cancel()
	if err := t.inject(ctx, t.place(p, t.Subscription()), ms); err != nil {
		t.abortf(fixTestSetup, "the injector failed: %v", err)
	}
}

func (t *Trial) inject(ctx context.Context, at Place, ms []core.Message) error {
	return t.callHook(ctx, func() error { return t.Subject.Inject(ctx, at, ms) })
}

// reportDuplicate fails the case for a duplicate message. If the transport has leases
// it only adds a note, because a lease can expire on a slow machine.
func (t *Trial) reportDuplicate(format string, args ...any) {
	if t.Info.Any(hasLease) {
		t.Notef(format, args...)
		return
	}
	t.Errorf(format, args...)
}

func (t *Trial) recordPayload(key string, payload []byte) {
	t.payloadHashes.Store(key, sha256.Sum256(payload))
}

// isCorrupt reports whether payload differs from the test message with that key.
func (t *Trial) isCorrupt(key string, payload []byte) bool {
	sum, ok := t.payloadHashes.Load(key)
	return ok && sum != sha256.Sum256(payload)
}

// feedAsync starts to send the messages to the subscription, through the injector or
// else the plugin. The returned function waits until they are sent, and returns the
// keys of those that the transport accepted.
func (t *Trial) feedAsync(p *Process, ms []core.Message) (wait func() []string) {
	if t.Subject.Inject == nil {
		pub := p.Publisher()
		sent := pub.Publish(Outgoing(ms...)...)
		return func() []string {
			pub.Await(sent)
			return keysOfConfirmed(sent)
		}
	}
	ctx, cancel := t.stepContext()
	var injecting sync.WaitGroup
	var err error
	injecting.Go(func() { err = t.inject(ctx, t.place(p, t.Subscription()), ms) })
	t.cleanup(func() {
		cancel()
		injecting.Wait()
	})
	return func() []string {
		injecting.Wait()
		if err != nil {
			t.abortf(fixTestSetup, "the injector failed: %v", err)
		}
		return Keys(ms)
	}
}
