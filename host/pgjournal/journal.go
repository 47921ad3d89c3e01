// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// Journal is one service's journal in a PostgreSQL database. Each host needs a Journal of its
// own. It is safe for concurrent use.
type Journal struct {
	db        *database
	replica   *replica
	cursors   laneCursors
	claims    claims
	replayed  sync.Map // the server's start time when a replay read each letter, by ID, until its result is recorded
	closeOnce sync.Once

	repeating atomic.Bool // true if the latest WriteLocal failed, so that the host will repeat it
}

var _ durable.Replicated = (*Journal)(nil)

// Option configures [Open].
type Option func(*options)

type options struct{ noMigration, keyLanes bool }

// WithoutMigration makes [Open] fail if the schema is missing or out of date, instead of
// updating it. Use it when the service's role may not create tables, and run [Migrate] or
// "longshore journal migrate" before each deploy.
func WithoutMigration() Option { return func(o *options) { o.noMigration = true } }

// WithOutboxOrderAcrossNames is like [host.WithOutboxOrderAcrossNames], for a program that writes
// to the outbox and runs no host.
func WithOutboxOrderAcrossNames() Option { return func(o *options) { o.keyLanes = true } }

var serviceName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]{0,99}$`)

// Open checks the database, brings its schema up to date, and returns the journal of a service.
// All replicas of a service use the same name, of up to 100 letters, digits, dots, hyphens and
// underscores. If it cannot update the schema, it fails as [Migrate] does.
//
// The journal copies the configuration of pool, including its hooks, and opens connections of its
// own so that it can replace them after a failover. It opens one for each running inbox handler,
// up to the size of pool, and up to 4 for everything else. If the configuration has several hosts,
// it uses the primary.
func Open(ctx context.Context, pool *pgxpool.Pool, service string, opts ...Option) (*Journal, error) {
	if !serviceName.MatchString(service) {
		return nil, fmt.Errorf("open journal: invalid service name %.120q: use up to 100 letters, digits, dots, hyphens and underscores", service)
	}
	var o options
	for _, opt := range opts {
		opt(&o)
	}
	db, err := connect(ctx, pool, service)
	if err != nil {
		return nil, err
	}
	err = db.prepare(ctx, !o.noMigration)
	if err == nil {
		err = db.detectPooler(ctx)
	}
	if err != nil {
		db.close()
		return nil, db.wrapError(err)
	}
	db.keyLanes.Store(o.keyLanes)
	return &Journal{db: db, replica: newReplica(db)}, nil
}

// Close releases this replica's claims to the others and closes the journal's own connections.
// Call it after the host's Run has returned. It does not close the pool that [Open] was given.
// Closing twice is harmless.
func (j *Journal) Close(ctx context.Context) error {
	var err error
	j.closeOnce.Do(func() {
		err = j.replica.leave(ctx)
		j.db.close()
	})
	return j.db.wrapError(err)
}

// Shared gives package host access to the replicas, the outbox and the inbox. Do not
// call it. A type that wraps the journal must embed the *Journal, so that it keeps this
// method.
func (j *Journal) Shared() shared.Store { return sharedStore{j} }

// sharedStore keeps the methods of shared.Store out of the public API.
type sharedStore struct{ j *Journal }

var errNoPool = errors.New("open journal: the pool is nil: pass the result of pgxpool.New")
