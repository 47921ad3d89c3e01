// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"fmt"
	"io"
	"time"
)

// partitionResult is the outcome of one network partition test. The counts are sums over its topics.
type partitionResult struct {
	broker, partition               string
	messages, lost, stale, repeated int
	takeover, recovery              time.Duration // measured from the start and from the end of the outage, respectively
	failed                          bool
}

type partitionTable []*partitionResult

// add returns a new row for a trial to fill in.
func (t *partitionTable) add(b broker, p partition) *partitionResult {
	r := &partitionResult{broker: b.String(), partition: p.name}
	*t = append(*t, r)
	return r
}

// print writes the table in Markdown.
func (t *partitionTable) print(w io.Writer) {
	fmt.Fprintln(w, "\n| Broker | Partition | Messages | Lost | Stale keys | Duplicates | Takeover | Recovery | Result |")
	fmt.Fprintln(w, "|---|---|--:|--:|--:|--:|--:|--:|---|")
	for _, r := range *t {
		fmt.Fprintf(w, "| %s | %s | %d | %d | %d | %d | %s | %s | %s |\n",
			r.broker, r.partition, r.messages, r.lost, r.stale, r.repeated, seconds(r.takeover), seconds(r.recovery), verdict(r.failed))
	}
	fmt.Fprintln(w)
}
