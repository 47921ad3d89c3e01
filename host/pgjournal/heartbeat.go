// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// maxOutboxCount bounds the outbox rows that a heartbeat counts.
const maxOutboxCount = 10_000

// Join implements shared.Membership.
func (s sharedStore) Join(ctx context.Context, m shared.Member) error {
	r := s.j.replica
	return r.heartbeatLock.with(ctx, func() error {
		if r.member.Changed != nil {
			return errors.New("another host has used this journal: call pgjournal.Open for each host")
		}
		r.member = m
		if err := r.start(ctx); err != nil {
			return err
		}
		// Take over from crashed replicas now, so that the host knows their crash marks
		// before it handles a message.
		return r.db.wrapError(r.takeOver(ctx))
	})
}

// Leave implements shared.Membership.
func (s sharedStore) Leave(ctx context.Context) { _ = s.j.replica.leave(ctx) } // if this fails, another replica takes over later

// View implements shared.Membership.
func (s sharedStore) View() *shared.View { return s.j.replica.view.Load() }

// SetPaused implements shared.Membership.
func (s sharedStore) SetPaused(ctx context.Context, at core.Destination, paused bool) error {
	r, d := s.j.replica, s.j.db
	if err := d.transactDurably(ctx, 0, func(b *pgx.Batch) {
		b.Queue(`INSERT INTO longshore.pauses AS p (service, hash, endpoint, subscription, paused) VALUES ($1, $2, $3, $4, $5)
			ON CONFLICT (service, hash) DO UPDATE SET paused = $5, version = p.version + 1`,
			d.service, hash(at.Endpoint, at.Name), []byte(at.Endpoint), []byte(at.Name), paused)
	}); err != nil {
		return d.wrapError(err)
	}
	return r.heartbeatLock.with(ctx, func() error { return r.heartbeat(ctx) })
}

// heartbeat renews the replica's lease and updates r.view. The caller must hold
// heartbeatLock.
func (r *replica) heartbeat(ctx context.Context) error {
	if r.lifetime.Err() != nil {
		return errClosed
	}
	old := r.view.Load()
	view, err := r.renew(ctx, old.Lease.Owner)
	if errors.Is(err, pgx.ErrNoRows) { // the replica is new or was taken over, so register it with a new ID
		var owner int64
		if err = r.db.pool.QueryRow(ctx, "INSERT INTO longshore.replicas (service, member, started) VALUES ($1, $2, $3) RETURNING id",
			r.db.service, encodeMember(r.member), time.Unix(0, r.db.toDBNanos(r.started))).Scan(&owner); err == nil {
			old = &shared.View{Lease: shared.Lease{Owner: owner}}
			view, err = r.renew(ctx, owner)
		}
	}
	r.db.inbox.onHeartbeat(err == nil, err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded))
	if err != nil {
		view, r.lastFailureAt = new(*old), time.Now()
		view.Err = r.db.wrapError(err)
		r.dropConnections(ctx, old.Lease)
	}
	if slices.ContainsFunc(view.Relays, func(endpoint string) bool { return !slices.Contains(old.Relays, endpoint) }) {
		r.outbox.reset() // this replica now relays a new endpoint, so read the outbox from the start
	}
	view.Sources = r.sources.record
	view.Crashed = r.crashed.update(view.Replicas)
	view.Lock = r.db.locks.reported.Load()
	if r.db.standbyMissing.Load() { // report the missing standby instead, because a commit keeps its locks while it waits
		view.Lock = nil
	}
	r.view.Store(view)
	r.stable.Store(time.Since(r.lastFailureAt) > reconnectGrace)
	if r.member.Changed != nil && r.lifetime.Err() == nil {
		r.member.Changed(view)
	}
	return view.Err
}

// dropConnections closes connections after a failed heartbeat. If the cause was a failover, the other
// connections are dead too, and those in use may hang.
func (r *replica) dropConnections(ctx context.Context, lease shared.Lease) {
	if r.lifetime.Err() != nil {
		return
	}
	d := r.db
	d.pool.Reset()
	d.inbox.Reset()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		d.pool.disconnect()
	}
	// Keep the handlers' connections during a short stall, until the lease expires and a takeover is possible.
	if !lease.Valid() {
		d.inbox.disconnect()
	}
}

// followServer drops all connections if this heartbeat reached a different server than the previous
// one. A failover can be so quick that no heartbeat fails.
func (r *replica) followServer(started time.Time) {
	if !r.serverStarted.IsZero() && !r.serverStarted.Equal(started) {
		r.db.pool.disconnect()
		r.db.inbox.disconnect()
	}
	r.serverStarted = started
}

// renew renews the lease of the replica with the ID owner, and reads the state that the
// replicas share. It returns pgx.ErrNoRows if that replica is unknown or marked dead.
func (r *replica) renew(ctx context.Context, owner int64) (*shared.View, error) {
	d, sent := r.db, time.Now()
	view := &shared.View{
		At: sent, Lease: shared.Lease{Owner: owner, Until: sent.Add(takeoverAfter - leaseMargin)},
		Pauses: map[core.Destination]shared.Pause{}, Outbox: map[string]int{}, Crashes: map[string]int{},
	}
	var now, serverStarted time.Time
	err := d.transact(ctx, owner, func(b *pgx.Batch) {
		b.Queue("UPDATE longshore.replicas SET seen = clock_timestamp(), member = $2 WHERE id = $1 AND NOT dead RETURNING seen, pg_postmaster_start_time()",
			owner, encodeMember(r.member)).QueryRow(scanInto(&now, &serverStarted))
		d.readReplicas(b, &view.Replicas)
		d.readPauses(b, view.Pauses)
		d.readCrashes(b, view.Crashes)
		r.leaseRelays(b, owner, view)
		r.sources.refresh(b, d.service)
		b.Queue(awaitStandby)
	})
	if err == nil {
		d.updateSkew(now, sent)
		r.followServer(serverStarted)
		view.Overlooked = r.outbox.overlooked.Swap(0)
		view.Shortage = d.inbox.takeShortage()
		view.TableBytes = d.sizes.latest()
	}
	return view, err
}

// readReplicas adds a query for the live replicas to the batch.
func (d *database) readReplicas(b *pgx.Batch, into *[]shared.Replica) {
	b.Queue("SELECT id, member, started, seen FROM longshore.replicas WHERE service = $1 AND NOT dead AND seen > now() - $2::interval ORDER BY started, id",
		d.service, takeoverAfter).Query(func(rows pgx.Rows) (err error) {
		*into, err = pgx.CollectRows(rows, d.scanReplica)
		return err
	})
}

// scanReplica reads the columns id, member, started and seen.
func (d *database) scanReplica(row pgx.CollectableRow) (r shared.Replica, err error) {
	var member []byte
	err = row.Scan(&r.ID, &member, &r.Started, &r.Seen)
	r.Started, r.Seen = d.fromDBNanos(r.Started.UnixNano()), d.fromDBNanos(r.Seen.UnixNano())
	decodeMember(member, &r)
	return r, err
}

func (d *database) readPauses(b *pgx.Batch, into map[core.Destination]shared.Pause) {
	var at core.Destination
	var p shared.Pause
	queueEach(b, "SELECT endpoint, subscription, paused, version FROM longshore.pauses WHERE service = $1", []any{d.service},
		[]any{scanText(&at.Endpoint), scanText(&at.Name), &p.Paused, &p.Version}, func() { into[at] = p })
}

// leaseRelays adds statements to the batch that decide which endpoints' outbox messages
// this replica publishes. The replica takes each connected endpoint that has no owner,
// and gives up its disconnected ones. The statements also count the messages in the
// outbox.
func (r *replica) leaseRelays(b *pgx.Batch, owner int64, view *shared.View) {
	connected := [][]byte{}
	for _, endpoint := range r.member.Endpoints {
		if r.member.Connected(endpoint) {
			connected = append(connected, []byte(endpoint))
		}
	}
	service := r.db.service
	// CASE skips searching the outbox if the endpoint already has a relays row. Deleted rows can make that search slow.
	b.Queue(`INSERT INTO longshore.relays (service, endpoint) SELECT $1::text, e FROM unnest($2::bytea[]) e
		WHERE CASE WHEN NOT EXISTS (SELECT FROM longshore.relays WHERE service = $1 AND endpoint = e)
		THEN (SELECT lane FROM longshore.outbox WHERE service = $1 AND endpoint = e ORDER BY lane LIMIT 1) IS NOT NULL END
		ORDER BY e ON CONFLICT DO NOTHING`, service, connected)
	b.Queue(`UPDATE longshore.relays SET owner = CASE WHEN owner IS NULL THEN $2::int END WHERE service = $1 AND endpoint IN (
		SELECT endpoint FROM longshore.relays WHERE service = $1
		AND CASE WHEN endpoint = ANY($3) THEN owner IS NULL AND `+isLiveSQL("$2")+` ELSE owner = $2 END FOR UPDATE SKIP LOCKED)`, service, owner, connected)
	var leased string
	queueEach(b, "SELECT endpoint FROM longshore.relays WHERE service = $1 AND owner = $2", []any{service, owner},
		[]any{scanText(&leased)}, func() { view.Relays = append(view.Relays, leased) })
	r.outbox.count(b, view.Outbox)
}

// storedMember is the JSON in the member column of the replicas table. Endpoint and
// subscription names are []byte, because JSON strings cannot hold invalid UTF-8.
type storedMember struct {
	Name          string          `json:"name"`
	Endpoints     [][]byte        `json:"endpoints"`
	Subscriptions [][2][]byte     `json:"subscriptions"`
	Problems      json.RawMessage `json:"problems,omitempty"`
}

func encodeMember(m shared.Member) []byte {
	machine, _ := os.Hostname() // on failure the host name is empty, and the process ID alone names the replica
	s := storedMember{Name: fmt.Sprintf("%s:%d", machine, os.Getpid())}
	for _, e := range m.Endpoints {
		s.Endpoints = append(s.Endpoints, []byte(e))
	}
	for _, at := range m.Served() {
		s.Subscriptions = append(s.Subscriptions, [2][]byte{[]byte(at.Endpoint), []byte(at.Name)})
	}
	if m.Problems != nil {
		s.Problems = m.Problems()
	}
	b, _ := json.Marshal(s) // strings, bytes and valid JSON always encode
	return b
}

func decodeMember(b []byte, into *shared.Replica) {
	var s storedMember
	_ = json.Unmarshal(b, &s) // a damaged row must not stop the other replicas
	into.Name, into.Problems = s.Name, s.Problems
	for _, e := range s.Endpoints {
		into.Endpoints = append(into.Endpoints, string(e))
	}
	for _, at := range s.Subscriptions {
		into.Subscriptions = append(into.Subscriptions, core.Destination{Endpoint: string(at[0]), Name: string(at[1])})
	}
}
