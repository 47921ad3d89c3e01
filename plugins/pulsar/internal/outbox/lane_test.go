// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func TestOnlyEarlierConfirmationsRestartThePublishTimeout(t *testing.T) {
	for name, test := range map[string]struct {
		unanswered int // the index of the message that is never confirmed; one other is confirmed every 20 s
		want       time.Duration
	}{
		"behind a slow link":   {unanswered: 3, want: 90 * time.Second},
		"on a stuck partition": {unanswered: 0, want: 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				set := &settings.Settings{PublishTimeout: core.Duration(30 * time.Second)}
				o := &Outbox{client: &client.Client{Settings: set, Link: new(client.Link)}}
				l := newLane(o, Destination{})
				defer l.cancel()
				began := time.Now()
				timedOut := make(chan time.Duration, 1)
				var answered []*post
				for i := range 4 {
					p := &post{done: func(pluginapi.Receipt) {}}
					if i == test.unanswered {
						p.done = func(pluginapi.Receipt) { timedOut <- time.Since(began) }
					} else {
						answered = append(answered, p)
					}
					o.unconfirmed.Add(1)
					o.mu.Lock()
					l.add(p)
					o.mu.Unlock()
				}
				for _, p := range answered {
					time.Sleep(20 * time.Second)
					l.finish(p, pluginapi.Confirmed())
				}
				if got := <-timedOut; got != test.want {
					t.Errorf("got a timeout after %v, want %v", got, test.want)
				}
			})
		})
	}
}
