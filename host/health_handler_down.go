// SPDX-License-Identifier: Apache-2.0

package host

import (
	"sync/atomic"

	"github.com/longshore-go/longshore/internal/hostlink"
)

// handlerDownWatch detects that a subscription's handler cannot start.
type handlerDownWatch struct {
	latest atomic.Pointer[hostlink.HandlerDownError]
}

func (w *handlerDownWatch) note(err *hostlink.HandlerDownError) { w.latest.Store(err) }

// failure returns why the handler cannot start, or nil.
func (w *handlerDownWatch) failure() error {
	down := w.latest.Load()
	if down == nil || down.Recovered() {
		return nil
	}
	return down
}
