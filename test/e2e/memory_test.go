// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"context"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/memory"
	"github.com/longshore-go/longshore/internal/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// bench is a broker whose plugins are processes.
type bench struct {
	*memtest.Bench
	t   *testing.T
	ctx context.Context //nolint:containedctx // of the test
}

func newBench(t *testing.T) *bench {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*waittest.Timeout)
	t.Cleanup(cancel)
	return &bench{Bench: memtest.Start(t), t: t, ctx: ctx}
}

// attach attaches the memory plugin.
func (b *bench) attach(s *service, name string, set settings.Settings) *host.Endpoint {
	return s.Endpoint(name, host.Plugin{Name: "memory", Path: b.Path}, set)
}

// client returns the connected plugin of an endpoint.
func (b *bench) client(endpoint string) *memory.Client {
	b.t.Helper()
	c, err := b.Client(b.ctx, endpoint)
	b.must(err)
	return c
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// wait waits until the broker shows something.
func (b *bench) wait(what string, done func(v memory.View) bool) {
	b.t.Helper()
	b.must(b.Wait(b.ctx, what, done))
}

// backTo returns the RetryTo rule that a source without an address needs for copies.
func backTo(e *host.Endpoint, name string, c core.Capabilities) []host.Rule {
	if c.Address == "" && c.Counts == core.CountNone {
		return []host.Rule{host.RetryTo(e.To(name))}
	}
	return nil
}
