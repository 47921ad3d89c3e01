// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"slices"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Queues lets [Run] search the brokers whose transports can list their queues, such as PostgreSQL. It
// searches all topics and groups there, because the service may have published to any of them.
type Queues struct {
	// Host provides the connections. It must be running.
	Host *host.Host
	// Delete deletes the matches in the service's own consumer groups. They are unhandled work, so
	// by default they are only reported. A leased message is never deleted.
	Delete bool
	// Groups names further groups for Delete. "" stands for the topics that have no group yet.
	Groups []string
}

// queueOf returns the broker queue in which the latest scan found m, or nil if m is in the journal.
func (j *job) queueOf(m *stored.Message) *queue.Queue {
	if m.Table != stored.Queued {
		return nil
	}
	name, _ := stored.ParseQueuedID(m.ID)
	q, _ := j.scanned.Find(name) // cannot fail, because the scan found m in that queue
	return q
}

// whyKept returns the Gap.Reason for a match that must not be deleted, or "" if it may be deleted.
func (j *job) whyKept(m *stored.Message) string {
	switch q := j.queueOf(m); {
	case m.Table != stored.Queued:
		return ""
	case q == nil || !q.Own && !slices.Contains(j.queues.Groups, q.Group):
		return foreign
	case !j.queues.Delete:
		return queued
	default:
		return ""
	}
}

// hasUnknownKey reports whether the key of m is unknown here, because only the service's code can compute it.
func (j *job) hasUnknownKey(m *stored.Message) bool {
	q := j.queueOf(m)
	return q != nil && q.KeyFunc
}
