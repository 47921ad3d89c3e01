// SPDX-License-Identifier: Apache-2.0

package file

import (
	"slices"
	"strings"
	"sync"

	"github.com/longshore-go/longshore/pluginapi"
)

// replays are an endpoint's groups that finish at the end of the file. A retry copy that the
// endpoint appends makes them read on, so that retries are finished in the same run.
type replays struct {
	mu     sync.Mutex
	groups []*group
}

func (r *replays) add(g *group) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.groups = append(r.groups, g)
}

func (r *replays) remove(g *group) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.groups = slices.DeleteFunc(r.groups, func(other *group) bool { return other == g })
}

// wrapDone wraps the receipt callback of msgs, so that a copy wakes the groups that read it.
func (r *replays) wrapDone(msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) func(int, pluginapi.Receipt) {
	var keys []string // a receipt can arrive after msgs is reused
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

func (r *replays) wake(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.groups {
		if matchesKey(g.name, key) {
			g.copyAppended.Store(true)
			g.signal()
		}
	}
}
