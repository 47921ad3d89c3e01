// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// newDirectForwarder returns a forwarder whose handler calls Publish. It takes 10 ms, or longer once
// topic a has had a message.
func newDirectForwarder(t *testing.T, chosen bool, longer time.Duration) *forwarder {
	f := newForwarder(t, chosen)
	f.direct = true
	f.work = func(*rig.RawMessage) error {
		time.Sleep(10 * time.Millisecond)
		if longer > 0 && len(f.published("a")) > 0 {
			time.Sleep(longer)
		}
		return nil
	}
	return f
}

// rerun sends messages for topic a during an outage, and returns once the first has run again.
func (f *forwarder) rerun(payloads []string) {
	f.out.Down()
	f.Send(payloads...)
	f.After(2 * time.Minute)
	f.out.Up()
	f.awaitPublish("a")
}

func (f *forwarder) awaitPublish(topic string) {
	for len(f.published(topic)) == 0 {
		f.After(100 * time.Millisecond)
	}
}

func byTopic() []host.Rule {
	topic := func(m core.Message) string { return string(m.Payload[len(m.Payload)-1:]) }
	return []host.Rule{host.Workers(8), host.ByKeyFunc(topic), host.AllowReordering()}
}

func TestHandlersThatMetAnOutageRunBeforeNewMessages(t *testing.T) {
	for name, tt := range map[string]struct {
		chosen bool
		rules  []host.Rule
	}{
		"one worker":    {},
		"chosen topics": {chosen: true},
		"by key":        {rules: byTopic()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newDirectForwarder(t, tt.chosen, 0)
				f.Wrap = rig.MemoryJournal()
				f.start(tt.rules...)
				var sent []string
				send := func(n int) {
					for range n {
						sent = append(sent, fmt.Sprint(len(sent), ":a"))
						f.Send(sent[len(sent)-1])
						f.After(50 * time.Millisecond)
					}
				}
				for range 2 {
					f.out.Down()
					send(400)
					f.out.Up()
					send(800)
				}
				if got := f.published("a"); !slices.Equal(got, sent) {
					t.Errorf("published %d of %d messages: %v", len(got), len(sent), got)
				}
				f.Expect("2", len(f.Log.Lines("new messages wait")))
			})
		})
	}
}

// The source could not hold the messages that arrive while the backlog runs.
func TestNewMessagesDoNotWaitForABacklogIfTheWindowIsFixed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDirectForwarder(t, false, 0)
		f.Wrap, f.window = rig.MemoryJournal(), []host.SubscriptionOption{host.Window(100, 1<<20)}
		f.start()
		f.rerun(slices.Repeat([]string{"old:a"}, 300))
		f.Send("new:b")
		f.After(100 * time.Millisecond)
		f.Expect("[new:b] true", f.published("b"), f.Health().Waiting > 200)
	})
}

func TestNewMessagesRunIfTheOutageReturnsBeforeItsBacklogHasRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDirectForwarder(t, false, 0)
		f.Wrap = rig.MemoryJournal()
		f.start()
		f.rerun(slices.Repeat([]string{"old:a"}, 1000))
		f.Send("new:x")
		f.out.Down()
		f.After(5 * time.Second)
		f.Expect("[new:x]", f.published("x"))
	})
}

func TestBacklogOfASlowKeyDelaysOnlyThatKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDirectForwarder(t, false, 3*time.Second)
		f.start(byTopic()...)
		f.rerun(slices.Repeat([]string{"old:a"}, 300))
		f.Send("new:a", "new:b")
		f.After(10 * time.Second)
		f.Expect("[new:b]", f.published("b"))
		f.After(20 * time.Minute)
		f.Expect("300", slices.Index(f.published("a"), "new:a"))
	})
}

func TestBacklogOfASlowKeyDelaysNoRetryOfAnotherKey(t *testing.T) {
	for name, backlog := range map[string][]string{
		"some fail":          append(slices.Repeat([]string{"flaky:a"}, 20), slices.Repeat([]string{"old:a"}, 280)...),
		"some claimed later": slices.Repeat([]string{"old:a"}, 1100),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newDirectForwarder(t, false, 3*time.Second)
				work, slowUntil := f.work, time.Now().Add(7*time.Minute)
				f.work = func(m *rig.RawMessage) error {
					switch {
					case strings.HasPrefix(string(m.Value), "flaky") && m.Attempt() == 1:
						return errors.New("busy")
					case time.Now().Before(slowUntil):
						return work(m)
					}
					return nil
				}
				f.start(append(byTopic(), host.LocalRetries(), host.Backoff(host.Constant(3*time.Minute).Jitter(0)))...)
				f.rerun(backlog)
				f.After(30 * time.Second)
				f.Send("flaky:b")
				f.After(3*time.Minute + 10*time.Second)
				f.Expect("[flaky:b]", f.published("b"))
				f.After(2 * time.Minute)
				f.Expect(fmt.Sprint(len(backlog)), len(f.published("a")))
			})
		})
	}
}
