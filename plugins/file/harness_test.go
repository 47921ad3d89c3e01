// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

func TestMain(m *testing.M) {
	if path := os.Getenv(groupChild); path != "" {
		readUntilKilled(path)
		return
	}
	if path := os.Getenv(hostChild); path != "" {
		serveUntilKilled(path)
		return
	}
	paralleltest.AtMost(8)
	leaktest.Main(m)
}

// fromEnd holds the options of a subscription that reads only new records, without a group.
var fromEnd = settings.Subscription{Start: settings.End()}

// newPath returns a stream path in a temporary directory.
func newPath(t testing.TB) string {
	t.Helper()
	return filepath.Join(tempdir.Real(t), "orders.ss")
}

// harness calls an endpoint directly, without a host.
type harness struct {
	t    testing.TB
	ctx  context.Context //nolint:containedctx // the test's context
	conn pluginapi.Conn
	log  *logtest.Log
	end  func() []byte // closes the endpoint and returns its resume state; safe to call twice
}

// writerUsage returns the usage of a service that publishes to keys.
func writerUsage(keys ...string) pluginapi.Usage {
	var u pluginapi.Usage
	for _, k := range keys {
		u.Destinations = append(u.Destinations, pluginapi.Target{Name: k, Purpose: pluginapi.PurposeApplication})
	}
	return u
}

// configure configures an endpoint. A nil log discards its logs.
func configure(t testing.TB, set settings.Settings, log io.Writer, opts ...file.Option) pluginapi.Endpoint {
	t.Helper()
	return servicetest.Configure(t, file.New(opts...), set, nil, log)
}

// connect connects an endpoint with the given usage.
func connect(t testing.TB, set settings.Settings, u pluginapi.Usage, opts ...file.Option) (*harness, error) {
	t.Helper()
	return resume(t, set, u, nil, opts...)
}

// resume is like the function connect, but also passes the resume state of a previous process.
func resume(t testing.TB, set settings.Settings, u pluginapi.Usage, state []byte, opts ...file.Option) (*harness, error) {
	t.Helper()
	b := &harness{t: t, log: &logtest.Log{}}
	e := configure(t, set, b.log, opts...)
	e.Inspect(u)
	ctx, cancel := context.WithTimeout(t.Context(), servicetest.Timeout)
	t.Cleanup(cancel)
	b.ctx = ctx
	var err error
	if b.conn, err = e.Connect(ctx, state); err != nil {
		return nil, err
	}
	b.end = sync.OnceValue(func() []byte {
		closing, stop := context.WithTimeout(context.Background(), servicetest.Timeout)
		defer stop()
		state, err := b.conn.Close(closing)
		if err != nil {
			t.Errorf("close: %v", err)
		}
		return state
	})
	t.Cleanup(func() { b.end() })
	return b, nil
}

// open is like the function connect, but fails the test on an error.
func open(t testing.TB, set settings.Settings, u pluginapi.Usage, opts ...file.Option) *harness {
	t.Helper()
	b, err := connect(t, set, u, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// subscribe opens a subscription, and fails the test on an error.
func (b *harness) subscribe(name string, o settings.Subscription) pluginapi.Subscription {
	b.t.Helper()
	s, err := b.conn.Subscribe(b.ctx, registration(b.t, 0, name, o))
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { _ = s.Close(context.Background()) }) // an open position file can keep its directory from being removed
	return s
}

// take receives n deliveries, and any reports that come with them.
func (b *harness) take(s pluginapi.Subscription, n int) (ds []pluginapi.Delivery, rs []pluginapi.Report) {
	b.t.Helper()
	for len(ds) < n {
		batch, err := s.Receive(b.ctx, pluginapi.Room{Messages: n - len(ds), Bytes: servicetest.AmpleRoom.Bytes})
		ds, rs = append(ds, batch.Deliveries...), append(rs, batch.Reports...)
		if err != nil {
			b.t.Fatalf("received %d of %d: %v", len(ds), n, err)
		}
	}
	return ds, rs
}

// receiveToEnd receives until a replay has caught up or a live subscription has ended.
func (b *harness) receiveToEnd(s pluginapi.Subscription) (ds []pluginapi.Delivery, rs []pluginapi.Report) {
	b.t.Helper()
	for {
		batch, err := s.Receive(b.ctx, servicetest.AmpleRoom)
		ds, rs = append(ds, batch.Deliveries...), append(rs, batch.Reports...)
		if batch.CaughtUp || errors.Is(err, io.EOF) {
			return ds, rs
		}
		if err != nil {
			b.t.Fatal(err)
		}
	}
}

// expectNothing checks that Receive has nothing to return.
func (b *harness) expectNothing(s pluginapi.Subscription) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, 50*time.Millisecond)
	defer cancel()
	batch, err := s.Receive(ctx, servicetest.AmpleRoom)
	if len(batch.Deliveries)+len(batch.Reports) > 0 || batch.CaughtUp || !errors.Is(err, context.DeadlineExceeded) {
		b.t.Errorf("received %+v, %v", batch, err)
	}
}

// publish publishes and waits for the receipts.
func (b *harness) publish(msgs ...pluginapi.Outgoing) []pluginapi.Receipt {
	b.t.Helper()
	return servicetest.Publish(b.ctx, b.t, b.conn, msgs...)
}

// put publishes payloads to a key and checks that they are confirmed.
func (b *harness) put(key string, payloads ...string) {
	b.t.Helper()
	var msgs []pluginapi.Outgoing
	for _, p := range payloads {
		msgs = append(msgs, servicetest.Message(key, p))
	}
	for i, r := range b.publish(msgs...) {
		if r.Status != pluginapi.ReceiptConfirmed {
			b.t.Fatalf("%s: %v, %v", payloads[i], r.Status, r.Fault)
		}
	}
}
