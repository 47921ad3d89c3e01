// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// newDirectForwarder returns a forwarder whose handler takes 10 ms, and then calls Publish.
func newDirectForwarder(t *testing.T, chosen bool) *forwarder {
	f := newForwarder(t, chosen)
	f.direct = true
	f.work = func(*rig.RawMessage) error {
		time.Sleep(10 * time.Millisecond)
		return nil
	}
	return f
}

func TestHandlersThatMetAnOutageRunBeforeNewMessages(t *testing.T) {
	for name, tt := range map[string]struct {
		chosen bool
		rules  []host.Rule
	}{
		"one worker":    {},
		"chosen topics": {chosen: true},
		"by key":        {rules: []host.Rule{host.Workers(4), host.ByKeyFunc(func(m core.Message) string { return m.Name }), host.AllowReordering()}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newDirectForwarder(t, tt.chosen)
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

// The source could not hold the messages that arrive while so many run.
func TestNewMessagesDoNotWaitForTheBacklogOfALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDirectForwarder(t, false)
		f.start()
		f.out.Down()
		f.Send(slices.Repeat([]string{"old:a"}, 2500)...)
		f.After(time.Minute)
		f.out.Up()
		for len(f.published("a")) == 0 {
			f.After(100 * time.Millisecond)
		}
		f.Send("new:b")
		f.After(100 * time.Millisecond)
		f.Expect("[new:b]", f.published("b"))
	})
}

func TestNewMessagesRunIfTheOutageReturnsBeforeItsBacklogHasRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDirectForwarder(t, false)
		f.start()
		f.out.Down()
		f.Send(slices.Repeat([]string{"old:a"}, 1000)...)
		f.After(time.Minute)
		f.out.Up()
		for len(f.published("a")) == 0 {
			f.After(100 * time.Millisecond)
		}
		f.Send("new:x")
		f.out.Down()
		f.After(5 * time.Second)
		f.Expect("[new:x]", f.published("x"))
	})
}
