// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

// countCopiesTimeout limits the time spent counting unread copies, because counting
// delays shutdown.
const countCopiesTimeout = 2 * time.Second

// logUnreadCopies logs a warning for each replay that left retry copies unread. A
// replay is a subscription that stops at the end of the file, so it misses copies that
// are appended afterwards.
func (c *conn) logUnreadCopies(ctx context.Context, r *reader.Reader) {
	ctx, cancel := context.WithTimeout(ctx, countCopiesTimeout)
	defer cancel()
	for _, at := range c.resume.finishedReplays() {
		switch n, err := countCopies(ctx, r, at); {
		case err != nil:
			c.log.Warn("cannot count the retry copies that the replay left unread", "subscription", at.Name, "at_least", n, "error", err)
		case n > 0:
			c.log.Warn("replay finished with retry copies unread", "subscription", at.Name, "count", n,
				"fix", "set a group, which retries within the run; another replay reads the copies and their originals")
		}
	}
}

// countCopies counts the retry copies after a subscription's final position. It
// recognizes a copy by its retry count header.
func countCopies(ctx context.Context, r *reader.Reader, at resumePoint) (n int, err error) {
	at.Caught = false
	cursor, err := r.Cursor(reader.Pattern(at.Name), at.start(), true)
	if err != nil {
		return 0, err
	}
	defer cursor.Close()
	for {
		b, err := cursor.Next(ctx, maxBatch, maxBatchBytes)
		for i := range b.Records {
			headers, _, _ := envelope.Decode(b.Records[i].Payload) // a record that fails to decode is not a copy
			if _, ok := headers.Get(core.CountHeader); ok {
				n++
			}
		}
		if err != nil || b.CaughtUp || b.Ended {
			return n, err
		}
	}
}
