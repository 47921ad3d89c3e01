// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
)

// limit is a generous timeout that only a hung test reaches.
const limit = time.Minute

// server is a redis-server process for one test, on a Unix socket.
type server struct {
	t      *testing.T
	dir    string
	args   []string
	cmd    *exec.Cmd
	client *redis.Client // the test's own connection, separate from the plugin's
}

// startServer starts a server; args are added to its configuration.
func startServer(t *testing.T, args ...string) *server {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "redis") // t.TempDir can be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s := &server{t: t, dir: dir, args: args}
	t.Cleanup(s.kill)
	s.start()
	s.client = redis.NewClient(&redis.Options{Network: "unix", Addr: s.socket()})
	t.Cleanup(func() { s.client.Close() })
	return s
}

func (s *server) socket() string  { return filepath.Join(s.dir, "redis") }
func (s *server) address() string { return "unix:" + s.socket() }

// start starts the server and waits until it responds.
func (s *server) start() {
	s.t.Helper()
	path, err := exec.LookPath("redis-server")
	if err != nil {
		s.t.Fatal("redis-server is missing: apt-get install redis-server")
	}
	args := append([]string{"--port", "0", "--unixsocket", s.socket(), "--dir", s.dir, "--save", ""}, s.args...)
	s.cmd = exec.Command(path, args...)
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	probe := redis.NewClient(&redis.Options{Network: "unix", Addr: s.socket()})
	defer probe.Close()
	s.until("the server answers", func() bool {
		err := probe.Ping(s.t.Context()).Err()
		return err == nil || code(err) == "NOAUTH"
	})
}

// kill ends the server as a crash would.
func (s *server) kill() {
	if s.cmd != nil && s.cmd.Process != nil {
		s.cmd.Process.Kill()
		s.cmd.Wait()
	}
}

// disconnect closes every client connection except the test's own.
func (s *server) disconnect(ctx context.Context, _ plugintest.Place) error {
	return s.client.ClientKillByFilter(ctx, "TYPE", "normal", "SKIPME", "yes").Err()
}

// restart kills the server and starts it again with the same data directory.
func (s *server) restart(context.Context, plugintest.Place) error {
	s.kill()
	s.start()
	return nil
}

// until waits for a condition.
func (s *server) until(what string, done func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(limit); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// configure returns an endpoint for the server. more is extra JSON settings, with a leading comma.
func (s *server) configure(more string) pluginapi.Endpoint {
	s.t.Helper()
	raw := `{"address": "` + s.address() + `"` + more + `}`
	e, err := transport.Transport().Configure(pluginapi.Settings{Options: pluginapi.NewOptions([]byte(raw))})
	if err != nil {
		s.t.Fatal(err)
	}
	return e
}

// connect returns a connection that is closed with the test.
func (s *server) connect(more string) pluginapi.Conn {
	s.t.Helper()
	c, err := s.configure(more).Connect(s.t.Context(), nil)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		c.Close(ctx)
	})
	return c
}

// reader calls a subscription as the SDK would, and records the results.
type reader struct {
	pluginapi.Subscription
	server  *server
	stream  string
	t       *testing.T
	held    []pluginapi.Delivery // deliveries that were received, but not yet returned by the method next
	void    []pluginapi.Void
	reports []pluginapi.Report
}

func (s *server) subscribe(c pluginapi.Conn, stream, opts string) *reader {
	s.t.Helper()
	sub, err := c.Subscribe(s.t.Context(), pluginapi.Registration{Name: stream, Options: pluginapi.NewOptions([]byte(opts))})
	if err != nil {
		s.t.Fatal(err)
	}
	return &reader{Subscription: sub, server: s, stream: stream, t: s.t}
}

// receive calls Receive once with the timeout d, and records the deliveries, voids and reports.
func (r *reader) receive(d time.Duration, room pluginapi.Room) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), d)
	defer cancel()
	b, err := r.Receive(ctx, room)
	r.held = append(r.held, b.Deliveries...)
	r.void = append(r.void, b.Voids...)
	r.reports = append(r.reports, b.Reports...)
	return err
}

var wide = pluginapi.Room{Messages: 1024, Bytes: 8 << 20}

// next returns the next delivery.
func (r *reader) next() pluginapi.Delivery {
	r.t.Helper()
	for end := time.Now().Add(limit); len(r.held) == 0; {
		if time.Now().After(end) {
			r.t.Fatal("nothing was delivered")
		}
		if err := r.receive(limit, wide); err != nil {
			r.t.Fatal(err)
		}
	}
	d := r.held[0]
	r.held = r.held[1:]
	return d
}

// none fails the test if anything is delivered within d.
func (r *reader) none(d time.Duration) {
	r.t.Helper()
	for end := time.Now().Add(d); len(r.held) == 0 && time.Now().Before(end); {
		r.receive(time.Until(end), wide)
	}
	for _, d := range r.held {
		r.t.Errorf("%q was delivered, attempt %d", d.Message.Payload, d.Attempt)
	}
}

// pending returns the server's record of a delivery in the default group.
func (r *reader) pending(d pluginapi.Delivery) redis.XPendingExt {
	r.t.Helper()
	id := string(d.Identity)
	list, err := r.server.client.XPendingExt(r.t.Context(), &redis.XPendingExtArgs{Stream: r.stream, Group: "longshore", Start: id, End: id, Count: 1}).Result()
	if err != nil || len(list) != 1 {
		r.t.Fatalf("got pending entries %v, %v, want %s", list, err, id)
	}
	return list[0]
}

// expire makes a delivery's ack timeout expire on the server.
func (r *reader) expire(d pluginapi.Delivery) {
	r.t.Helper()
	p := r.pending(d)
	if err := r.server.client.Do(r.t.Context(), "XCLAIM", r.stream, "longshore", p.Consumer, 0, p.ID, "IDLE", time.Hour.Milliseconds(), "JUSTID").Err(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *reader) ackLate(d pluginapi.Delivery, want pluginapi.ResultStatus) {
	r.t.Helper()
	if got := r.Subscription.(pluginapi.LateAcker).AckLate(r.t.Context(), []any{d.Handle}); got[0].Status != want {
		r.t.Errorf("late ack: got %+v, want %v", got, want)
	}
}

// block starts a Receive, and waits until it blocks on the server.
func (s *server) block(ctx context.Context, r *reader) <-chan pluginapi.Batch {
	s.t.Helper()
	received := make(chan pluginapi.Batch, 1)
	go func() {
		b, _ := r.Receive(ctx, wide)
		received <- b
	}()
	s.until("Receive blocks", func() bool { return strings.Contains(s.client.Info(ctx, "clients").Val(), "\nblocked_clients:1") })
	return received
}

// settle sends one verdict and checks its result.
func (r *reader) settle(d pluginapi.Delivery, v pluginapi.Verdict, want pluginapi.ResultStatus) {
	r.t.Helper()
	v.Handle = d.Handle
	got := r.Settle(r.t.Context(), []pluginapi.Verdict{v})
	if len(got) != 1 || got[0].Status != want {
		r.t.Errorf("verdict %v: %+v, want status %d", v.Kind, got, want)
	}
}

func (r *reader) ack(d pluginapi.Delivery, want pluginapi.ResultStatus) {
	r.t.Helper()
	r.settle(d, pluginapi.Verdict{Kind: core.VerdictAck}, want)
}

// publish publishes messages and returns their receipts.
func publish(c pluginapi.Conn, msgs ...core.Message) []pluginapi.Receipt {
	out := make([]pluginapi.Outgoing, len(msgs))
	for i := range msgs {
		out[i].Message = msgs[i]
	}
	receipts := make([]pluginapi.Receipt, len(msgs))
	c.Publish(context.Background(), out, func(i int, r pluginapi.Receipt) { receipts[i] = r })
	return receipts
}

func text(stream, payload string) core.Message {
	return core.Message{Name: stream, Payload: []byte(payload)}
}
