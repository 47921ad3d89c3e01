// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// session implements driver.Session for one database.
type session struct {
	*publisher
	*inspector

	db         *database
	schema     *schema
	poller     *poller
	listener   *listener
	states     *readStates
	lastErrors *errorStore
	log        *slog.Logger
	instanceID string

	stop       context.CancelFunc
	background sync.WaitGroup
}

func dial(ctx context.Context, e driver.Endpoint[settings.Settings], states *readStates) (driver.Session, error) {
	db, err := openDatabase(e.Settings)
	if err != nil {
		return nil, err
	}
	schema, err := checkSchema(ctx, db, e.Settings.SkipMigration, e.Logger)
	if err == nil {
		err = db.ping(ctx)
	}
	if err != nil {
		err = db.explainCutShort(ctx, err)
		db.close()
		return nil, err
	}
	s := &session{publisher: newPublisher(db, schema), db: db, schema: schema, states: states, log: e.Logger, instanceID: e.InstanceID}
	s.inspector = newInspector(ctx, db, schema)
	s.lastErrors = &errorStore{db: db, log: e.Logger}
	s.poller = newPoller(db, time.Duration(e.Settings.PollInterval))
	s.listener = &listener{db: db, poller: s.poller, log: e.Logger, needed: make(chan struct{}, 1)}
	ctx, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	s.background.Go(func() { s.poller.run(ctx) })
	s.background.Go(func() { s.listener.run(ctx) })
	s.background.Go(func() { s.maintain(ctx) })
	return s, nil
}

func (s *session) Ping(ctx context.Context) error { return s.db.ping(ctx) }

func (s *session) Close(context.Context) error {
	s.stop()
	s.db.close()
	s.queue.Close()
	s.background.Wait()
	return nil
}

// sleep waits for d or a value from wake, and reports whether ctx is still active.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
