// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"github.com/longshore-go/longshore/host/internal/stream"
)

// NewInjector returns a way to hand stored dead letters to this consumer's workers.
func (c *Consumer) NewInjector() *stream.Injector {
	return c.source.NewInjector(c.dispatcher.NewSink())
}
