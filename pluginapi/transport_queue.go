// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
)

// QueueLister is a [Conn] that can show the messages that wait at its broker. "longshore find",
// "retries", "erase" and the console then reach them. Declare it with [Spec.ListsQueues].
//
// Its methods must not lease a message, use an attempt or create anything. They run beside the
// service's traffic, so each call must be short. Calls may overlap, and must return when ctx is done.
type QueueLister interface {
	// QueueStore identifies the place that stores the queues, or returns "" if that is unknown. The
	// journal records it, so it must hold no credentials. It must be the same under any address of
	// the broker, and must not do I/O.
	QueueStore() string
	// Queues returns all queues, including those that the endpoint does not read.
	Queues(ctx context.Context) ([]Queue, error)
	// ListQueued returns a page of a queue, newest first. A queue that does not exist is empty.
	ListQueued(ctx context.Context, q QueueQuery) (QueuePage, error)
}

// QueueChanger is a [QueueLister] that can also change queued messages. Declare it with
// [Spec.ChangesQueues]. Both methods get up to 1,000 IDs, and return those that they have changed.
// They skip leased messages and unknown IDs, and must not affect another queue. If the broker cannot
// make the change, return a [*Fault] with [core.FaultUnsupported].
//
// "longshore move" stores the listed retries and delayed messages in the journal, and then deletes
// them at the broker. Anything that their [QueuedMessage] omits is lost.
type QueueChanger interface {
	QueueLister
	// DeleteQueued deletes messages, and releases their keys as an ack does.
	DeleteQueued(ctx context.Context, q Queue, ids []string) ([]string, error)
	// RunQueued makes delayed and retrying messages due now. None may overtake an earlier message of its key.
	RunQueued(ctx context.Context, q Queue, ids []string) ([]string, error)
}

// Queue is the messages that one consumer group has not finished.
type Queue struct {
	Name string // as in [Registration]
	// Group is as in [RegistrationReport]. On a broker with groups, "" selects the messages that are kept
	// until the first group is created.
	Group string
}

// QueueQuery selects a page of a queue.
type QueueQuery struct {
	Queue Queue
	// Before, if set, selects the messages older than this ID. That message may no longer be in the queue.
	Before string
	// A page should end at Limit messages, or once it has reached MaxBytes. The SDK cuts a longer one.
	// Never shorten a message to fit.
	Limit    int
	MaxBytes int

	// The other fields are filters. The SDK applies them to the page, so a transport uses them only
	// to be faster. It may compare a hash of Key, for example.
	IDs   []string
	State QueuedState
	Key   string // the value of the partition-key header
}

// QueuePage is a part of a queue.
type QueuePage struct {
	Messages []QueuedMessage // the page's messages; may be empty even if more pages follow
	Next     string          // QueueQuery.Before for the next page; empty on the last page
	Skipped  int             // the number of messages that the filters left out, for progress reports
}

// QueuedMessage is a message in a [Queue].
//
// After "longshore move", a handler gets Message in place of the original, at Due, and its attempts
// continue from Attempts. The move uses ID and PublishedAt to store a message only once, so both must
// be the same in every listing.
type QueuedMessage struct {
	ID          string       // UTF-8 text that is unique in the queue, and never changes
	Message     core.Message // as in [Delivery], with the whole payload and all headers
	Identity    []byte       // as in [Delivery]
	State       QueuedState
	Attempts    uint32    // the number of deliveries so far
	PublishedAt time.Time // zero if unknown
	Due         time.Time // when its delay or lease ends; zero if it has none
	// LastError is the latest [Verdict.LastError] of the message, if the transport stores that. It can
	// hold personal data, so delete it with the message, and keep it out of logs and headers.
	LastError string
}

// QueuedState says what a [QueuedMessage] waits for.
type QueuedState int32

// The states of a queued message.
const (
	QueuedReady    QueuedState = iota + 1 // waits for a consumer with room
	QueuedDelayed                         // waits for the end of the delay with which it was published
	QueuedRetrying                        // waits for its redelivery
	QueuedHeld                            // waits for an earlier message of its key
	QueuedLeased                          // waits for the verdict of the consumer that has it
)
