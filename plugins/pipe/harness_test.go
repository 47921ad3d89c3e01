// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pipe"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

func TestMain(m *testing.M) {
	programtest.HideInstalled()
	leaktest.Main(m)
}

// sampleTime is the timestamp of the lines in testdata/stdio.txt.
var sampleTime = time.Date(2026, 11, 30, 2, 26, 30, 999, time.UTC)

// fixture is an endpoint that is called directly, with test pipes as its input and
// output.
type fixture struct {
	t    *testing.T
	ctx  context.Context //nolint:containedctx // bounds the test's calls
	conn pluginapi.Conn
	in   *os.File // the write end of the endpoint's input
	out  *output  // the endpoint's output
	log  *logtest.Log
	lost pluginapi.LossCounter
	end  func() // closes the endpoint; safe to call twice
}

// output collects the printed lines.
type output struct {
	r    *os.File
	done chan struct{}
	mu   sync.Mutex
	text strings.Builder
}

// open connects an endpoint whose output is collected.
func open(t *testing.T, set settings.Settings) *fixture {
	t.Helper()
	outR, outW, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	b := openOn(t, set, outW)
	b.out = &output{r: outR, done: make(chan struct{})}
	go b.out.collect()
	t.Cleanup(func() {
		b.end()
		<-b.out.done
	})
	return b
}

func (o *output) collect() {
	defer close(o.done)
	buf := make([]byte, 64<<10)
	for {
		n, err := o.r.Read(buf)
		o.mu.Lock()
		o.text.Write(buf[:n])
		o.mu.Unlock()
		if err != nil {
			_ = o.r.Close()
			return
		}
	}
}

// openOn connects an endpoint that prints to out. It takes ownership of out and closes it.
func openOn(t *testing.T, set settings.Settings, out *os.File) *fixture {
	t.Helper()
	inR, inW, err := childproc.InputPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdio, err := pluginapi.NewStdio(inR, out)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []*os.File{inR, out} {
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	b := &fixture{t: t, in: inW, log: &logtest.Log{}}
	e := servicetest.Configure(t, counted{newTransport(), &b.lost}, set, stdio, b.log)
	ctx, cancel := context.WithTimeout(t.Context(), servicetest.Timeout)
	b.ctx = ctx
	if b.conn, err = e.Connect(ctx, nil); err != nil {
		t.Fatal(err)
	}
	b.end = sync.OnceFunc(func() {
		closing, stop := context.WithTimeout(context.Background(), servicetest.Timeout/3)
		defer stop()
		if _, err := b.conn.Close(closing); err != nil {
			t.Errorf("close: %v", err)
		}
		if err := stdio.Close(); err != nil {
			t.Errorf("close stdio: %v", err)
		}
		_ = inW.Close()
	})
	t.Cleanup(cancel)
	t.Cleanup(b.end)
	return b
}

func configure(t *testing.T, set settings.Settings, stdio *pluginapi.Stdio, log io.Writer) pluginapi.Endpoint {
	t.Helper()
	return servicetest.Configure(t, newTransport(), set, stdio, log)
}

func newTransport() *pipe.Transport {
	return pipe.New(pipe.Clock(func() time.Time { return sampleTime }))
}

// counted wraps the transport and supplies the loss counter that the SDK normally provides.
type counted struct {
	*pipe.Transport
	lost *pluginapi.LossCounter
}

func (c counted) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	s.Lost = c.lost
	return c.Transport.Configure(s)
}

// feed writes text to the input and closes it.
func (b *fixture) feed(text string) {
	b.write(text)
	if err := b.in.Close(); err != nil {
		b.t.Error(err)
	}
}

// write writes text to the input in the background, so it may exceed the pipe's
// capacity.
func (b *fixture) write(text string) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = b.in.WriteString(text)
	}()
	if len(text) <= 32<<10 {
		<-done
	}
}

// feedAll writes text to the input in the background, and then closes the input.
func (b *fixture) feedAll(text string) {
	go func() {
		_, _ = b.in.WriteString(text)
		_ = b.in.Close()
	}()
}

func (b *fixture) subscribe(key string) pluginapi.Subscription {
	b.t.Helper()
	s, err := b.conn.Subscribe(b.ctx, pluginapi.Registration{Name: key})
	if err != nil {
		b.t.Fatal(err)
	}
	return s
}

// all receives until the subscription ends or catches up, and releases each delivery at
// once.
func (b *fixture) all(s pluginapi.Subscription) (ds []pluginapi.Delivery, rs []pluginapi.Report, caughtUp bool, err error) {
	for {
		batch, err := s.Receive(b.ctx, servicetest.AmpleRoom)
		ds = append(ds, batch.Deliveries...)
		rs = append(rs, batch.Reports...)
		release(s, batch.Deliveries)
		if err != nil || batch.CaughtUp {
			return ds, rs, batch.CaughtUp, err
		}
	}
}

func release(s pluginapi.Subscription, ds []pluginapi.Delivery) {
	var hs []any
	for _, d := range ds {
		hs = append(hs, d.Handle)
	}
	s.(pluginapi.Releaser).Release(hs)
}

// receiveToEOF is like the method all, but expects the input to end.
func (b *fixture) receiveToEOF(s pluginapi.Subscription) ([]pluginapi.Delivery, []pluginapi.Report) {
	b.t.Helper()
	ds, rs, _, err := b.all(s)
	if !errors.Is(err, io.EOF) {
		b.t.Fatalf("ended with %v", err)
	}
	return ds, rs
}

// publish sends msgs and waits for their receipts.
func (b *fixture) publish(msgs ...pluginapi.Outgoing) []pluginapi.Receipt {
	b.t.Helper()
	return servicetest.Publish(b.ctx, b.t, b.conn, msgs...)
}

type indexed struct {
	i int
	r pluginapi.Receipt
}

func (b *fixture) start(msgs ...pluginapi.Outgoing) chan indexed {
	c := make(chan indexed, len(msgs))
	b.conn.Publish(b.ctx, msgs, func(i int, r pluginapi.Receipt) { c <- indexed{i, r} })
	return c
}

// printed closes the endpoint and returns its output.
func (b *fixture) printed() string {
	b.end()
	<-b.out.done
	b.out.mu.Lock()
	defer b.out.mu.Unlock()
	return b.out.text.String()
}
