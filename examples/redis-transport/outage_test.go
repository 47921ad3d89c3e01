// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
)

func TestServerThatRefusesCommandsIsAnOutage(t *testing.T) {
	const user = `, "username": "app", "password": "old"`
	primary, err := net.Listen("tcp", "127.0.0.1:0") // a fake primary that never answers its replica
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { primary.Close() })
	_, port, _ := net.SplitHostPort(primary.Addr().String())
	for name, c := range map[string]struct{ settings, begin, end, reason string }{
		"password added":   {"", "CONFIG SET requirepass new", "ACL SETUSER default nopass", "NOAUTH"},
		"password changed": {user, "ACL SETUSER app resetpass >new", "ACL SETUSER app >old", "WRONGPASS"},
		"keys revoked":     {user, "ACL SETUSER app resetkeys", "ACL SETUSER app allkeys", "NOPERM"},
		"commands revoked": {user, "ACL SETUSER app -@stream", "ACL SETUSER app +@stream", "can't run this command"},
		"now a replica":    {"", "REPLICAOF 127.0.0.1 " + port, "REPLICAOF NO ONE", "READONLY"},
		"too many clients": {"", "CONFIG SET maxclients 1", "CONFIG SET maxclients 100", "redis at"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startServer(t)
			s.do("ACL SETUSER app on >old allkeys +@all")
			conn := s.connect(c.settings)
			var state atomic.Pointer[pluginapi.LinkState]
			conn.(pluginapi.LinkReporter).ReportLink(func(now pluginapi.LinkState) { state.Store(&now) })
			r := s.subscribe(conn, "s", "{}")
			var problem atomic.Pointer[error] // the error of a refused read, as reported by the subscription
			r.Subscription.(pluginapi.ProblemReporter).ReportProblem(func(err error) { problem.Store(&err) })
			receiveUntil := func(what string, done func() bool) {
				s.until(what, func() bool {
					ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
					defer cancel()
					if _, err := r.Receive(ctx, wide); err != nil && !errors.Is(err, context.DeadlineExceeded) {
						t.Fatalf("the subscription ended: %v", err)
					}
					return done()
				})
			}

			s.do(c.begin)
			if err := s.disconnect(t.Context(), plugintest.Place{}); err != nil {
				t.Fatal(err)
			}
			for range 3 {
				if got := publish(conn, text("s", "x"))[0]; got.Status == pluginapi.ReceiptConfirmed || !got.Fault.Transient {
					t.Fatalf("got receipt %+v, %v, want a transient fault", got, got.Fault)
				}
			}
			receiveUntil("the link or the subscription is down with the reason", func() bool {
				return strings.Contains(fmt.Sprint(state.Load().Reason, *problem.Load()), c.reason)
			})

			s.do(c.end)
			receiveUntil("both are up", func() bool { return state.Load().Up && *problem.Load() == nil })
			publish(conn, text("s", "after"))
			if got := string(r.next().Message.Payload); got != "after" {
				t.Errorf("got %q, want after", got)
			}
		})
	}
}

// do runs a command on the test's own connection.
func (s *server) do(command string) {
	s.t.Helper()
	var args []any
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	if err := s.client.Do(s.t.Context(), args...).Err(); err != nil {
		s.t.Fatalf("%s: %v", command, err)
	}
}
