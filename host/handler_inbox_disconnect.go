// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/lograte"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/host/internal/shared"
)

const (
	// maxDisconnects is how many times in a row a message may lose its connection to a working
	// database. The last time counts as a failure of the handler. A single loss may be the work
	// of an operator or a proxy.
	maxDisconnects = 3
	// maxDisconnected bounds the messages in a disconnectCounts. An entry stays if its message
	// does not return, for example after a rebalance.
	maxDisconnected = 4096
)

// disconnectCounts counts the lost connections of inbox transactions, by the hash of their mark.
// The zero value is ready to use.
type disconnectCounts struct {
	mu     sync.Mutex
	counts map[[sha256.Size]byte]int
}

func (c *disconnectCounts) increment(mark []byte) int {
	key := sha256.Sum256(mark)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil || len(c.counts) >= maxDisconnected {
		c.counts = make(map[[sha256.Size]byte]int)
	}
	c.counts[key]++
	return c.counts[key]
}

func (c *disconnectCounts) reset(mark []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.counts) > 0 {
		delete(c.counts, sha256.Sum256(mark))
	}
}

// blameDisconnects returns err, the result of an inbox transaction. If the message keeps losing its
// connection, it returns a handler failure instead, because the message would wait for ever for an
// outage to end.
func (om *outcomeMapper) blameDisconnects(ctx context.Context, d *settlement.Delivery, mark []byte, err error) error {
	disconnects := &om.served.disconnects
	if !errors.Is(err, shared.ErrDisconnected) || ctx.Err() != nil {
		disconnects.reset(mark)
		return err
	}
	cause := err.Error()
	if disconnects.increment(mark) < maxDisconnects {
		lograte.Log(om.served.endpoint.log, slog.LevelWarn, core.LogJournal, "inbox transaction lost its connection; the message runs again without using an attempt",
			"subscription", om.subscription.name, "message_id", d.ID(), "error", cause)
		return err
	}
	disconnects.reset(mark)
	// The result must not match shared.ErrUnavailable.
	return fmt.Errorf("the inbox transaction lost its connection %d times in a row while the database was working: %s: "+
		"check whether the handler closes the connection, or exceeds the timeout of a proxy", maxDisconnects, cause)
}
