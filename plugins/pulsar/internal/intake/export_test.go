// SPDX-License-Identifier: Apache-2.0

package intake

// Leftovers returns the unfinished deliveries and the bytes still accounted for.
func (in *Intake) Leftovers() (deliveries, size int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for l := range in.lanes {
		l.each(func(*delivery) { deliveries++ })
	}
	return deliveries + in.inFlight.Len(), in.retained + in.queuedBytes
}
