// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"crypto/rand"
	"hash/crc32"
	"slices"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// UseKeyLanes implements [shared.Outbox]. It applies to the whole database.
func (j *Journal) UseKeyLanes() {
	j.db.mu.Lock()
	defer j.db.mu.Unlock()
	j.db.keyLanes = true
}

// ReadOutbox implements [shared.Outbox]. It prefers the queues with the oldest messages, so that none starves.
func (j *Journal) ReadOutbox(ctx context.Context, endpoint string, busy []int64, n int) (lanes [][]stored.Outgoing, more bool, err error) {
	skipped := setOf(busy)
	lanes, err = j.readLanes(ctx, endpoint, n, func(lane int64) bool { return !skipped[lane] })
	return lanes, len(lanes) == n, err
}

// ReadOutboxLanes implements [shared.Outbox].
func (j *Journal) ReadOutboxLanes(ctx context.Context, endpoint string, lanes []int64) ([][]stored.Outgoing, error) {
	return j.readLanes(ctx, endpoint, len(lanes), func(lane int64) bool { return slices.Contains(lanes, lane) })
}

func setOf(lanes []int64) map[int64]bool {
	set := make(map[int64]bool, len(lanes))
	for _, lane := range lanes {
		set[lane] = true
	}
	return set
}

// readLanes returns the first messages of up to n wanted outbox queues.
func (j *Journal) readLanes(ctx context.Context, endpoint string, n int, wanted func(lane int64) bool) ([][]stored.Outgoing, error) {
	return query(ctx, j, CallReadOutbox, func() (lanes [][]stored.Outgoing) {
		for i := range j.db.outbox {
			o := &j.db.outbox[i]
			if o.Copy.To.Endpoint != endpoint || !wanted(o.Lane) {
				continue
			}
			at := slices.IndexFunc(lanes, func(lane []stored.Outgoing) bool { return lane[0].Lane == o.Lane })
			switch {
			case at < 0 && len(lanes) < n:
				lanes = append(lanes, []stored.Outgoing{cloneOutgoing(o)})
			case at >= 0 && len(lanes[at]) < shared.MaxLaneMessages:
				lanes[at] = append(lanes[at], cloneOutgoing(o))
			}
		}
		return lanes
	})
}

// SettleOutbox implements [shared.Outbox].
func (j *Journal) SettleOutbox(ctx context.Context, done []stored.Outgoing) error {
	d, owner := j.db, j.View().Lease.Owner
	return j.transact(ctx, CallSettleOutbox, func() {
		for i := range done {
			o := &done[i]
			if d.relays[o.Copy.To.Endpoint] == owner {
				d.outbox = slices.DeleteFunc(d.outbox, func(other stored.Outgoing) bool { return other.ID == o.ID })
			}
			if !o.Due.IsZero() {
				d.insertCopy(j.name, new(o.Entry()))
			}
		}
	})
}

func (d *Database) addOutgoing(o *stored.Outgoing) {
	added := cloneOutgoing(o)
	added.Token = rand.Text()
	added.ID, added.Lane = d.newID(), shared.KeyLanes+int64(crc32.ChecksumIEEE([]byte(o.Copy.To.Name)))
	if key := stored.KeyOf(&o.Copy.Message); d.keyLanes && key != "" {
		added.Lane = int64(crc32.ChecksumIEEE([]byte(key)))
	}
	d.outbox = append(d.outbox, added)
}

// leaseRelays makes a replica the relay of each connected endpoint that has none, and ends that role for
// its disconnected endpoints. It returns the endpoints that the replica now relays. An endpoint needs no
// relay before its first message.
func (d *Database) leaseRelays(owner int64, connected []string) (leased []string) {
	for endpoint, relay := range d.relays {
		if relay == owner {
			d.relays[endpoint] = 0
		}
	}
	waiting := d.countOutbox()
	for _, endpoint := range connected {
		if relay, used := d.relays[endpoint]; relay == 0 && (used || waiting[endpoint] > 0) {
			d.relays[endpoint] = owner
			leased = append(leased, endpoint)
		}
	}
	return leased
}

func (d *Database) countOutbox() map[string]int {
	counts := make(map[string]int)
	for i := range d.outbox {
		counts[d.outbox[i].Copy.To.Endpoint]++
	}
	return counts
}

func cloneOutgoing(o *stored.Outgoing) stored.Outgoing {
	clone := *o
	clone.Copy = cloneCopy(&o.Copy)
	clone.Copy.Message.Name = o.Copy.To.Name
	return clone
}

// WatchOutbox implements [shared.Outbox]. Only inbox transactions are reported, because the others
// belong to no replica.
func (j *Journal) WatchOutbox(endpoint string, written func()) { j.writes.Watch(endpoint, written) }
