// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// Pace is the usual time between messages under a light load.
const Pace = time.Millisecond

// maxBatch is the most messages that Feed passes to one insert.
const maxBatch = 1000

// Feed publishes n messages at full speed and prints a line. After reading a byte of standard input,
// it publishes another `later` messages, one per `pace`. It returns when the input closes.
//
// The keys are spread over `lanes` goroutines. Each calls insert with all of its waiting messages, one
// call at a time, so a key's messages are stored in order.
func Feed(n, later, lanes int, pace time.Duration, insert func(lane int, payloads [][]byte)) {
	var pending sync.WaitGroup
	queues := make([]chan []byte, lanes)
	for lane := range queues {
		queue := make(chan []byte, maxBatch)
		queues[lane] = queue
		go func() {
			for first := range queue {
				batch := [][]byte{first}
				for len(queue) > 0 && len(batch) < maxBatch {
					batch = append(batch, <-queue)
				}
				insert(lane, batch)
				pending.Add(-len(batch))
			}
		}()
	}
	publish := func(first, count int, every time.Duration) {
		start := time.Now()
		pending.Add(count)
		for i := range count {
			time.Sleep(time.Until(start.Add(time.Duration(i) * every)))
			payload, _ := Message(first + i)
			queues[customerOf(first+i)%lanes] <- payload
		}
		pending.Wait()
	}
	publish(0, n, 0)
	_, _ = fmt.Fprintln(os.Stdout, Done) // a missing line fails the benchmark
	if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
		return
	}
	publish(n, later, pace)
	_, _ = io.Copy(io.Discard, os.Stdin) // an error also means that the benchmark is over
}
