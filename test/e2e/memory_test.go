// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"context"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// memoryBroker is a memory broker whose plugins run as processes.
type memoryBroker struct {
	*memtest.Fixture
	t   *testing.T
	ctx context.Context //nolint:containedctx // bounds every wait of the test
}

func newMemoryBroker(t *testing.T) *memoryBroker {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*waittest.Timeout)
	t.Cleanup(cancel)
	return &memoryBroker{Fixture: memtest.Start(t), t: t, ctx: ctx}
}

// attach adds an endpoint for this broker to s.
func (b *memoryBroker) attach(s *service, name string, set settings.Settings) *host.Endpoint {
	return s.Endpoint(name, host.Plugin{Name: "memory", Path: b.Path}, set)
}

// client returns the connected plugin of an endpoint.
func (b *memoryBroker) client(endpoint string) *memory.Client {
	b.t.Helper()
	c, err := b.Client(b.ctx, endpoint)
	b.must(err)
	return c
}

func (b *memoryBroker) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// wait waits until the given function returns true for the broker's state.
func (b *memoryBroker) wait(what string, done func(v memory.View) bool) {
	b.t.Helper()
	b.must(b.Wait(b.ctx, what, done))
}
