// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"testing"

	"github.com/longshore-go/longshore/core"
)

// What ends for good is said once, and the feed can be closed then.
func TestEndIsSaidOnce(t *testing.T) {
	t.Parallel()
	ended := make(chan *core.Fault, 2)
	f := &Feed{Config: Config{Ended: func(why *core.Fault) { ended <- why }}}
	first := &core.Fault{Message: "first"}
	f.end(first)
	f.end(&core.Fault{Message: "second"})
	if got := <-ended; got != first || len(ended) > 0 {
		t.Errorf("got %v and %d more", got, len(ended))
	}
}
