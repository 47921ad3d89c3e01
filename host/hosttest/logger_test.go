// SPDX-License-Identifier: Apache-2.0

package hosttest_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
)

// logged is a testing.TB that captures the test's output.
type logged struct {
	testing.TB
	text logtest.Log
}

func (l *logged) Output() io.Writer { return &l.text }

// Logger prints a panic's stack on separate lines. A simulated crash logs no process ID or close timeout.
func TestLogger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &logged{TB: t}
		b := hosttest.NewBroker()
		h := host.New(b.Replace(), hosttest.Logger(log))
		host.Handle(h.Endpoint("in", host.Plugin{Name: "x"}, nil).Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
			panic("a bug")
		}, host.OnPanic(host.AsDrop))
		s := hosttest.Start(t, h)
		b.Deliver("orders", hosttest.Text("x"))
		s.Wait()
		b.Crash(t, "in")
		s.Ready()
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
		text := log.text.String()
		wantContains(t, text, `level=ERROR msg="handler panicked" endpoint=in`, "    stack:\n        goroutine ", "        \t", "logger_test.go:")
		for _, not := range []string{`\n`, "pid=", "close timed out"} {
			if strings.Contains(text, not) {
				t.Errorf("got an unwanted %q in:\n%s", not, text)
			}
		}
		if !strings.HasSuffix(text, "\n") || strings.Contains(text, "\n\n") {
			t.Errorf("got a blank or unterminated line in:\n%s", text)
		}
	})
}

func TestPublishFailureString(t *testing.T) {
	got := fmt.Sprint(hosttest.Unavailable, hosttest.Refused, hosttest.Unanswered, hosttest.StoredUnanswered, hosttest.PublishFailure(9))
	if want := "unavailable refused unanswered stored, unanswered publish failure 9"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
