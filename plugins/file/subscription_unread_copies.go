// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

// countTimeout bounds the search for unread copies, which delays shutdown.
const countTimeout = 2 * time.Second

// logUnreadCopies reports the copies that were appended after a replay had finished.
func (c *conn) logUnreadCopies(ctx context.Context, r *reader.Reader) {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	for _, at := range c.resume.finished() {
		switch n, err := countCopies(ctx, r, at); {
		case err != nil:
			c.log.Warn("cannot count the retry copies that the replay left unread", "subscription", at.Name, "at_least", n, "error", err)
		case n > 0:
			c.log.Warn("replay finished with retry copies unread", "subscription", at.Name, "count", n,
				"fix", "set a group, which retries within the run; another replay reads the copies and their originals")
		}
	}
}

// countCopies counts the subscription's records that follow the resume point and have a
// retry count header.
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
			headers, _, _ := envelope.Decode(b.Records[i].Payload) // a copy always decodes
			if _, ok := headers.Get(core.CountHeader); ok {
				n++
			}
		}
		if err != nil || b.CaughtUp || b.Ended {
			return n, err
		}
	}
}
