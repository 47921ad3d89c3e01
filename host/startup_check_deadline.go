// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
)

// ackDeadlineFindings reports settings that make deliveries wait past the transport's
// ack deadline. The transport would redeliver them repeatedly before they are handled.
func (s *servedSubscription) ackDeadlineFindings(profiles []core.Capabilities) (found []Finding) {
	var deadline time.Duration // the shortest ack deadline that cannot be extended, or 0
	for i := range profiles {
		if timeout := stream.AckTimeout(&profiles[i]); timeout > 0 && (deadline == 0 || timeout < deadline) {
			deadline = timeout
		}
	}
	if deadline == 0 {
		return nil
	}
	suffix := fmt.Sprintf("but the transport's ack deadline is %v", deadline)
	if b := s.config.handler.runner.batch(); b != nil && b.Wait >= deadline {
		f := s.newFinding()
		f.Option, f.Message = "HandleBatch", fmt.Sprintf("a partial batch is handled after %v, %s", b.Wait, suffix)
		f.Fix = "shorten the wait, or raise the ack deadline"
		found = append(found, f)
	}
	limit, rule := s.lowestRate()
	if limit > 0 {
		// Under a rate limit, an automatic window stays close to the number of
		// deliveries that the workers handle at once.
		window := cmp.Or(s.config.window.messages, s.concurrencyConfig().Concurrency())
		if wait := float64(window) / limit; wait >= deadline.Seconds() {
			f := s.newFinding()
			f.Option, f.Warning = rule, true
			f.Message = fmt.Sprintf("at %v per second the last message in a full window of %d starts after %v, %s",
				limit, window, time.Duration(wait*float64(time.Second)).Round(time.Millisecond), suffix)
			f.Fix = fmt.Sprintf("set Window to at most %d messages", max(1, int(limit*deadline.Seconds()/2)))
			if s.isPacedByJournal() {
				f.Fix += ", divided by the number of replicas"
			}
			found = append(found, f)
		}
	}
	return found
}
