// SPDX-License-Identifier: Apache-2.0

package intake

// Leftovers returns the number of unfinished deliveries, and the number of bytes that the Intake still counts.
func (in *Intake) Leftovers() (deliveries, size int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for l := range in.lanes {
		l.each(func(*delivery) { deliveries++ })
	}
	return deliveries + in.inFlight.Len(), in.retained + in.queuedBytes
}
