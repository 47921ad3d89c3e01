// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"slices"

	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Report is the result of [Run].
type Report struct {
	Listed  []Message `json:"listed"`
	Deleted int       `json:"deleted"`
	Gaps    []Gap     `json:"gaps"`
	// Searched names the places where Run has looked. Elsewhere names those that no tool can search, such
	// as a Kafka topic, and says what may remain there. They do not make an erasure incomplete.
	Searched  []string `json:"searched"`
	Elsewhere []string `json:"elsewhere,omitempty"`
	// SkippedServices names the other services in a PostgreSQL journal's database. Each needs its own Run
	// for its retries, dead letters, scheduled messages and outbox, even if Queues.Groups names its group.
	// They do not make an erasure incomplete.
	SkippedServices []string `json:"skipped_services,omitempty"`
}

// Message is a stored message that matches a [Query].
type Message struct {
	Kind     string `json:"kind"` // "outbox", "scheduled", "queued", "retry" or "dead_letter"
	ID       string `json:"id"`   // the ID under which the journal lists the message
	Endpoint string `json:"endpoint"`
	Name     string `json:"name"`  // the subscription's name, or else the destination's
	Field    string `json:"field"` // the first part that matches, such as "payload" or "error"
	// Excerpt shows the matching text with a little context, in lower case. It is empty for a search by key,
	// and for a part that may hold credentials.
	Excerpt string `json:"excerpt,omitempty"`
	// Kept means that the message is queued, and [Queues] does not allow deleting it.
	Kept bool `json:"kept,omitempty"`
}

// Gap is something that [Run] could not reach.
type Gap struct {
	// Reason is one of these:
	//   - "running": the service is handling or publishing the messages.
	//   - "replaying": the dead letters are in a running replay.
	//   - "locked": a transaction has locked the messages, or they changed at the last moment.
	//   - "gone": the messages were listed, but left before they could be deleted.
	//   - "relayed": the outbox messages were deleted, but the service may have read them before.
	//   - "unlisted": the messages arrived, moved or changed after the list was made, or did not fit in it.
	//   - "unsearchable": the payloads are binary, and the text is not in their bytes.
	//   - "untrimmed": the messages match only without the spaces around the key or text.
	//   - "queued": the messages wait at a broker, and Queues.Delete is not set.
	//   - "foreign": the messages wait in another group, which Queues.Groups does not name.
	//   - "unkeyed": the queued messages get their key from host.ByKeyFunc, so it is unknown.
	//   - "unreachable": a queue that can be searched was not, or could not be changed.
	//   - "damaged": the messages cannot be read.
	//   - "files": deleted data may remain in the SQLite files.
	//   - "unsupported": the journal is not a built-in one.
	Reason string   `json:"reason"`
	Kind   string   `json:"kind,omitempty"`  // see Message.Kind; empty if the gap is not about messages
	Count  int      `json:"count,omitempty"` // the number of messages
	IDs    []string `json:"ids,omitempty"`   // the IDs of the first 20 messages
	Advice string   `json:"advice"`          // a human-readable description of what happened and what to do
}

// The reasons for a gap.
const (
	running      = "running"
	replaying    = "replaying"
	locked       = "locked"
	gone         = "gone"
	relayed      = "relayed"
	unlisted     = "unlisted"
	unsearchable = "unsearchable"
	untrimmed    = "untrimmed"
	queued       = "queued"
	foreign      = "foreign"
	unkeyed      = "unkeyed"
	unreachable  = "unreachable"
	damaged      = "damaged"
	files        = "files"
	unsupported  = "unsupported"
)

var advice = map[string]string{
	running:      "being handled or published: erase again when that has ended, or stop the service first",
	replaying:    "in a running replay: cancel the replay or let it end, and erase again",
	locked:       "locked by a transaction, or changed at the last moment: erase again",
	gone:         "handled, published, moved or replaced after the list was made: check the destination, and erase again",
	relayed:      "deleted, but the running service may have read and published the message: check the destination, and erase again",
	unlisted:     "arrived, moved or changed after the list was made, or did not fit in it: erase again",
	unsearchable: "the payload is compressed, encrypted or otherwise binary, so it may hide the text: erase by key, or inspect it",
	untrimmed:    "found only without the spaces around the key or text: remove them if they are a mistake, and check the list",
	queued:       "waiting in a queue, and will be handled: to delete such unhandled work, add --queued or set Queues.Delete",
	foreign:      "waiting in a group that this service does not read: erase in its service, or add --queued and name it in --group or Queues.Groups",
	unkeyed:      "the queue does not store a key from ByKeyFunc: erase by text too",
	damaged:      "damaged, and cannot be searched: delete it by its ID",
	unsupported:  "this kind of journal offers only its retries and dead letters: check its database for other tables and deleted data",
}

// inUse returns the Gap.Reason for a message that the service is using.
func inUse(m *stored.Message) string {
	if m.Kind == stored.KindDeadLetter {
		return replaying
	}
	return running
}

// maxGapIDs is the most message IDs that one Gap lists.
const maxGapIDs = 20

// addGap adds a message to the Gap that has the given reason and kind.
func (r *Report) addGap(reason string, kind stored.Kind, id string) {
	i := slices.IndexFunc(r.Gaps, func(g Gap) bool { return g.Reason == reason && g.Kind == string(kind) })
	if i < 0 {
		i = len(r.Gaps)
		r.Gaps = append(r.Gaps, Gap{Reason: reason, Kind: string(kind), Advice: advice[reason]})
	}
	g := &r.Gaps[i]
	g.Count++
	if len(g.IDs) < maxGapIDs {
		g.IDs = append(g.IDs, id)
	}
}

// addPlaces records in the report which places were searched, and which could not be.
func (r *Report) addPlaces(places []queue.Place) {
	for _, p := range places {
		switch p.Status {
		case queue.Searched:
			r.Searched = append(r.Searched, p.Name)
		case queue.Unsupported:
			r.Elsewhere = append(r.Elsewhere, p.String())
		default:
			r.addUnreachable("could not search the " + p.String())
		}
	}
}

func (r *Report) addUnreachable(advice string) {
	if !slices.ContainsFunc(r.Gaps, func(g Gap) bool { return g.Advice == advice }) {
		r.Gaps = append(r.Gaps, Gap{Reason: unreachable, Advice: advice})
	}
}
