// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// listenCheckInterval is how often the listener tests its connection.
	listenCheckInterval = 30 * time.Second
	listenRetryInterval = 5 * time.Second
)

var errPooled = errors.New("the connection goes through a pooler")

// listener wakes idle readers when their topics are notified. Without it they are only slower.
type listener struct {
	db     *database
	log    *slog.Logger
	needed chan struct{} // signaled by each new reader

	mu      sync.Mutex
	readers map[*reader]struct{}
}

func newListener(db *database, log *slog.Logger) *listener {
	return &listener{db: db, log: log, needed: make(chan struct{}, 1), readers: make(map[*reader]struct{})}
}

// watch wakes r until the returned function is called.
func (l *listener) watch(r *reader) (stop func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readers[r] = struct{}{}
	signal(l.needed)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.readers, r)
	}
}

func (l *listener) wake(matches func(*reader) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r := range l.readers {
		if matches(r) {
			signal(r.wake)
		}
	}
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
		l.log.Debug("listen for notifications", "error", err)
	}
}

func (l *listener) listen(ctx context.Context) error {
	conn, err := pgx.ConnectConfig(ctx, l.db.pool.Config().ConnConfig)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(l.db.open) }()
	for {
		if err := subscribe(ctx, conn); err != nil {
			return err
		}
		if err := l.receive(ctx, conn); err != nil {
			return err
		}
	}
}

// subscribe starts to listen. Repeating it tests the connection.
func subscribe(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	// A pooler makes up the process ID. LISTEN would send notifications to its other clients.
	var pid uint32
	if err := conn.QueryRow(ctx, "SELECT pg_backend_pid()").Scan(&pid); err != nil {
		return err
	}
	if pid != conn.PgConn().PID() {
		return errPooled
	}
	_, err := conn.Exec(ctx, "LISTEN longshore_queue")
	return err
}

// receive passes on notifications for listenCheckInterval.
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
		l.wake(func(r *reader) bool { return r.sub.Name == n.Payload })
	}
}

// signal wakes the goroutine that waits on c, which has capacity 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
