// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/store/local"
)

// pageLifetime is how long a letter may start after it was read. It must then be read again, because it may
// have been edited or deleted, or the replay may have been cancelled or moved to another replica.
const pageLifetime = 2 * local.ReadAhead

// page holds the letters that were read but not yet started. They wait here, because in the
// subscription's queue they would delay live messages.
type page struct {
	messages []*message
	bytes    int64
	expires  time.Time
}

func newPage(letters []dlq.Letter) page {
	p := page{expires: time.Now().Add(pageLifetime)}
	for _, l := range letters {
		m := &message{Letter: l}
		p.messages = append(p.messages, m)
		p.bytes += m.size()
	}
	return p
}

// pop removes the first letter. There must be one.
func (p *page) pop() *message {
	m := p.messages[0]
	p.messages[0] = nil
	p.messages = p.messages[1:]
	p.bytes -= m.size()
	return m
}

// expire empties the page once pageLifetime has passed.
func (p *page) expire() {
	if time.Now().After(p.expires) {
		*p = page{}
	}
}
