// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/plugin/probe"
	"github.com/longshore-go/longshore/internal/text/term"
)

const (
	// markBytes is the size of an inbox mark with its index entries, assuming a short service name.
	markBytes = 170
	// largeInbox is the inbox size in bytes above which doctor warns. With the default retention, about
	// 100 marks a second reach it.
	largeInbox = 10e9
)

// checkInbox reports the size at which the inbox will stop growing.
func (r *Report) checkInbox(ctx context.Context, m operator.Replicated, view probe.View) error {
	retentions := make(map[time.Duration]bool)
	for _, e := range view {
		for _, retention := range e.InboxRetentions {
			retentions[retention] = true
		}
	}
	if len(retentions) == 0 {
		return nil
	}
	var perSecond, bytes float64
	for retention := range retentions {
		rate, err := m.MarkRate(ctx, retention)
		if err != nil {
			return err
		}
		perSecond += rate
		bytes += rate * retention.Seconds() * markBytes
	}
	projection := fmt.Sprintf("at the current %.1f messages a second, the inbox levels off at about %s", perSecond, term.Size(int64(bytes)))
	switch {
	case perSecond == 0:
		r.Skip("inbox", "its size cannot be projected, because no message was handled in the last minutes")
	case bytes >= largeInbox:
		r.Warn("inbox", projection+"; give the database that much disk space, or shorten host.InboxRetention")
	default:
		r.Add("inbox", projection, nil)
	}
	return nil
}
