// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"time"

	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// These constants limit the claimed records of one endpoint. A crash can duplicate up to that many.
	claimMessages = 1024
	claimBytes    = 16 << 20

	// A claimed record's key is remembered for keyLifetime, and at least the latest maxKeys keys are kept.
	// That covers a redelivery after a restart, but not a deliberate replay much later.
	keyLifetime = 5 * time.Minute
	maxKeys     = 16 << 10
)

// claims are the records that a Store has taken from its journal.
type claims struct {
	records map[string]*Record // the claimed records by ID, until they are removed or rescheduled
	used    map[string]usage   // the number and size of the claimed records, by endpoint

	// The keys of recently claimed records. After a crash between store and ack, the retry may be published
	// and removed before the original fails again, so the journal can no longer detect the duplicate.
	keys, olderKeys map[string]claimedKey
}

type claimedKey struct {
	id string
	at time.Time
}

func newClaims() claims {
	return claims{records: make(map[string]*Record), used: make(map[string]usage), keys: make(map[string]claimedKey)}
}

func (c *claims) room(endpoint string) usage {
	used := c.used[endpoint]
	return usage{claimMessages - used.messages, claimBytes - used.bytes}
}

// add registers a claimed record. It returns false if the record is already claimed.
func (c *claims) add(r *Record) bool {
	if c.records[r.ID] != nil {
		return false
	}
	c.records[r.ID] = r
	c.count(r, 1)
	if r.Key != "" {
		if len(c.keys) == maxKeys {
			c.keys, c.olderKeys = make(map[string]claimedKey), c.keys
		}
		c.keys[r.Key] = claimedKey{r.ID, time.Now()}
	}
	return true
}

func (c *claims) remove(id string) {
	if r := c.records[id]; r != nil {
		delete(c.records, id)
		c.count(r, -1)
	}
}

func (c *claims) count(r *Record, sign int) {
	used := c.used[r.Endpoint]
	used.add(sign, int64(sign*frame.Weight(&r.Out.Message)))
	c.used[r.Endpoint] = used
}

// recent returns the ID of a recently claimed record with the given key.
func (c *claims) recent(key string) (id string, ok bool) {
	k, ok := c.keys[key]
	if !ok {
		k, ok = c.olderKeys[key]
	}
	return k.id, ok && time.Since(k.at) < keyLifetime
}

func (c *claims) forgetKeys() {
	clear(c.keys)
	c.olderKeys = nil
}
