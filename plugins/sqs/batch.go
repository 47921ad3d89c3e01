// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"slices"
	"strconv"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/longshore-go/longshore/core"
)

// Limits on the concurrent batch requests for one queue or topic.
const (
	maxConcurrent      = 16
	maxConcurrentBytes = 4 << 20
)

var errNoResult = &core.Fault{Code: core.FaultTimeout, Transient: true, Message: "the response has no result for the message; check the endpoint"}

// entry is one part of a batch request.
type entry interface {
	size() int
	// orderKey returns a key shared by the entries that must reach AWS in order. It is "" for an unordered entry.
	orderKey() string
}

// sendRound sends as many entries from the start of the slice as the concurrency limits allow, in batches of at
// most batchBytes. It returns one error for each entry that it sent, which is nil for a success.
func sendRound[E entry](entries []E, batchBytes int, send func([]E) []error) []error {
	batches := nextRound(entries, batchBytes)
	errs := make([][]error, len(batches))
	var calls sync.WaitGroup
	for i, batch := range batches {
		calls.Go(func() { errs[i] = send(batch) })
	}
	calls.Wait()
	return slices.Concat(errs...)
}

// nextRound splits the first entries into as many batches as the limits on concurrent requests allow.
func nextRound[E entry](entries []E, batchBytes int) (batches [][]E) {
	for total := 0; len(entries) > 0 && len(batches) < maxConcurrent && total < maxConcurrentBytes; {
		n, bytes := 1, entries[0].size()
		for ; n < min(len(entries), maxEntries) && bytes+entries[n].size() <= batchBytes; n++ {
			bytes += entries[n].size()
		}
		batches = append(batches, entries[:n])
		entries = entries[n:]
		total += bytes
	}
	return batches
}

// turns groups the indexes of entries into lists in which each order key appears at most once. The lists must
// be sent one after another, because AWS can refuse one entry of a request and accept the next.
func turns[E entry](entries []E) (lists [][]int) {
	seen := make(map[string]int)
	for i, e := range entries {
		turn := 0
		if key := e.orderKey(); key != "" {
			turn = seen[key]
			seen[key]++
		}
		if turn == len(lists) {
			lists = append(lists, nil)
		}
		lists[turn] = append(lists[turn], i)
	}
	return lists
}

// results holds the error of each entry in a batch. An entry's ID is its index.
type results []error

func entryID(index int) *string { return new(strconv.Itoa(index)) }

func allFailed(n int, err error) results { return slices.Repeat(results{err}, n) }

// results returns the errors of n entries. Entries that are not in failures get errNoResult, until the
// caller marks them as successful.
func (r request) results(n int, failures []types.BatchResultErrorEntry) results {
	errs := allFailed(n, errNoResult)
	for _, f := range failures {
		errs.set(f.Id, r.fault(aws.ToString(f.Code), aws.ToString(f.Message), f.SenderFault))
	}
	return errs
}

func (errs results) set(id *string, result error) {
	if i, err := strconv.Atoi(aws.ToString(id)); err == nil && i >= 0 && i < len(errs) {
		errs[i] = result
	}
}
