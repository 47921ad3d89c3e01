// SPDX-License-Identifier: Apache-2.0

package process

// GenerationObserver is an optional interface that gives an in-process transport access
// to its own generations. A test kit uses it to simulate crashes. Began is called
// before the host starts to use the generation.
type GenerationObserver interface {
	Began(endpoint string, g Generation)
}
