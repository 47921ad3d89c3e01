// SPDX-License-Identifier: Apache-2.0

package intake

// Ready returns the number of peers whose messages wait for Receive. The loopback queue can count as one.
func (in *Intake) Ready() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	n := 0
	for f := in.ready.head; f != nil; f = f.next {
		n++
	}
	return n
}

// Waiting returns the number of messages in the loopback queue.
func (in *Intake) Waiting() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.loopback.copies.len() + in.loopback.published.len()
}

// BatchMessages is the maximum number of messages in a batch.
const BatchMessages = maxBatch
