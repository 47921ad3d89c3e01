// SPDX-License-Identifier: Apache-2.0

package file

import (
	"slices"
	"strings"
	"sync"

	"github.com/longshore-go/longshore/pluginapi"
)

// replayGroupSet lists an endpoint's consumer groups that have the replay option, which
// makes them stop at the end of the file. When the endpoint appends a retry copy, these
// groups continue past the old end, so that they handle the retry before they finish.
type replayGroupSet struct {
	mu     sync.Mutex
	groups []*group
}

func (r *replayGroupSet) add(g *group) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.groups = append(r.groups, g)
}

func (r *replayGroupSet) remove(g *group) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.groups = slices.DeleteFunc(r.groups, func(other *group) bool { return other == g })
}

// wakeOnRetryReceipts wraps done, the receipt callback for msgs. When a retry copy has
// been published, the returned callback wakes the groups that read the copy's key.
func (r *replayGroupSet) wakeOnRetryReceipts(msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) func(int, pluginapi.Receipt) {
	var keys []string // copy the key names, because a receipt can arrive after msgs is reused
	for i := range msgs {
		if msgs[i].Purpose == pluginapi.PurposeRetry {
			if keys == nil {
				keys = make([]string, len(msgs))
			}
			keys[i] = strings.Clone(msgs[i].Message.Name)
		}
	}
	if keys == nil {
		return done
	}
	return func(i int, receipt pluginapi.Receipt) {
		if keys[i] != "" && receipt.Status != pluginapi.ReceiptRefused {
			r.wake(keys[i])
		}
		done(i, receipt)
	}
}

func (r *replayGroupSet) wake(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.groups {
		if matchesKey(g.name, key) {
			g.copyAppended.Store(true)
			g.wakeReceive()
		}
	}
}
