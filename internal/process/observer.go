// SPDX-License-Identifier: Apache-2.0

package process

// GenerationObserver is an optional interface for in-process transports that need their
// generations, such as a test kit that simulates crashes. Began is called before the
// host receives the generation.
type GenerationObserver interface {
	Began(endpoint string, g Generation)
}
