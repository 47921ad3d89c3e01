// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// listenCheckInterval is how often the listener tests its connection.
	listenCheckInterval = 30 * time.Second
	listenRetryInterval = 5 * time.Second
)

var errPooled = errors.New("the connection goes through a pooler")

// listener passes the schema's notifications to the poller. Without it, readers still work, but more slowly.
type listener struct {
	db     *database
	poller *poller
	log    *slog.Logger
	needed chan struct{} // each new reader signals this channel to make the listener connect
}

func (l *listener) run(ctx context.Context) {
	select {
	case <-l.needed:
	case <-ctx.Done():
	}
	for again := ctx.Err() == nil; again; again = sleep(ctx, listenRetryInterval, nil) {
		err := l.listen(ctx)
		if errors.Is(err, errPooled) {
			l.log.Info("subscriptions poll without notifications, because the connection goes through a pooler")
			return
		}
		l.log.Debug("listen for notifications", "error", l.db.convert(err))
	}
}

func (l *listener) listen(ctx context.Context) error {
	conn, err := l.db.connect(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(l.db.open) }()
	for {
		if err := l.subscribe(ctx, conn); err != nil {
			return err
		}
		if err := l.receive(ctx, conn); err != nil {
			return err
		}
	}
}

// subscribe runs LISTEN. Calling it again tests the connection.
func (l *listener) subscribe(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	// Detect a pooler, which reports a fake process ID. Through a pooler, other clients would get the notifications.
	var pid uint32
	if err := conn.QueryRow(ctx, "SELECT pg_backend_pid()").Scan(&pid); err != nil {
		return err
	}
	if pid != conn.PgConn().PID() {
		return errPooled
	}
	_, err := conn.Exec(ctx, "LISTEN "+l.db.schema)
	return err
}

// receive forwards notifications to the poller, and returns after listenCheckInterval.
func (l *listener) receive(ctx context.Context, conn *pgx.Conn) error {
	period, cancel := context.WithTimeout(ctx, listenCheckInterval)
	defer cancel()
	for {
		n, err := conn.WaitForNotification(period)
		switch {
		case period.Err() != nil:
			return ctx.Err()
		case err != nil:
			return err
		}
		l.poller.notify(n.Payload)
	}
}
