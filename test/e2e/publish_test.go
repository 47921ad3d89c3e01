// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// inFlight is the maximum number of unconfirmed publishes in a child process.
const inFlight = 16

// childPublish configures the messages that a child publishes once it is ready. It
// reports a "stored" event for each receipt.
type childPublish struct {
	To, Name string
	Prefix   string // prefix of the payload names
	Count    int
	Size     int
	Routed   bool // repeat the first publish until it reaches a subscriber
}

// prepare creates the publisher, and returns the function that publishes. Call it before the host runs.
func (p *childPublish) prepare(h *host.Host, endpoints map[string]*host.Endpoint) func(context.Context, *eventWriter) {
	if p == nil {
		return func(context.Context, *eventWriter) {}
	}
	to := host.To[[]byte](h, endpoints[p.To].To(p.Name))
	return func(ctx context.Context, events *eventWriter) {
		sent := make(chan func(), inFlight)
		go func() {
			defer close(sent)
			for i := 0; i < p.Count && ctx.Err() == nil; i++ {
				name := fmt.Sprintf("%s-%d", p.Prefix, i)
				var pending *host.Pending
				var err error
				waittest.Within(waittest.Timeout, func() bool {
					pending, err = to.PublishAsync(ctx, checkedPayload(name, p.Size))
					return !p.Routed || i > 0 || err != nil || !unrouted(ctx, pending)
				})
				sent <- func() {
					if err == nil {
						_, err = pending.Receipt(ctx)
					}
					stored := event{Kind: "stored", Payload: name}
					if err != nil {
						stored.Error = err.Error()
					}
					events.write(stored)
				}
			}
		}()
		for report := range sent {
			report()
		}
	}
}

// unrouted reports whether a message reached no subscriber.
func unrouted(ctx context.Context, pending *host.Pending) bool {
	r, err := pending.Receipt(ctx)
	return err == nil && r.Unrouted
}

// checkedPayload returns a payload in which corruption is detectable: its name, then
// pseudo-random bytes seeded by the name.
func checkedPayload(name string, size int) []byte {
	sum := fnv.New64a()
	_, _ = sum.Write([]byte(name))
	bytes := rand.NewChaCha8([32]byte(fmt.Appendf(nil, "%032x", sum.Sum64())))
	out := append(make([]byte, 0, size), name+"\n"...)
	rest := out[len(out):size]
	_, _ = bytes.Read(rest)
	return out[:size]
}

// payloadName returns the name in a payload made by checkedPayload. If the payload is corrupt, it describes the damage.
func payloadName(payload []byte) string {
	name, _, ok := bytes.Cut(payload, []byte("\n"))
	if !ok || !bytes.Equal(payload, checkedPayload(string(name), len(payload))) {
		return fmt.Sprintf("spoiled %.50q of %d bytes", payload, len(payload))
	}
	return string(name)
}
