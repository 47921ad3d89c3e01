// SPDX-License-Identifier: Apache-2.0

//go:build integration

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/testkit/postgres"
	transport "github.com/longshore-go/longshore/plugins/postgres"
)

// faultsSQL creates a trigger that blocks publishes to the topic "stalled", and rejects messages above a
// topic's size limit. It runs at startup, because creating a trigger needs a lock on all topics.
const faultsSQL = `
CREATE TABLE public.limits (topic text, max_bytes integer, condition text);
CREATE FUNCTION public.inject_faults() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	IF NEW.topic = 'stalled' THEN
		PERFORM pg_sleep_for('1 hour');
	ELSIF EXISTS (SELECT FROM public.limits WHERE topic = NEW.topic AND max_bytes < octet_length(NEW.payload)) THEN
		RAISE USING ERRCODE = (SELECT condition FROM public.limits WHERE topic = NEW.topic);
	END IF;
	RETURN NEW;
END $$;
CREATE TRIGGER faults BEFORE INSERT ON longshore_queue.messages FOR EACH ROW EXECUTE FUNCTION public.inject_faults()`

// servePostgres runs a server until ctx ends. SIGHUP crashes and restarts it. It prints the URL
// and the version after each start.
func servePostgres(ctx context.Context) error {
	restart := make(chan os.Signal, 1)
	signal.Notify(restart, syscall.SIGHUP)
	var server postgres.Shared
	defer server.Close()
	url, err := server.URL()
	if err != nil {
		return err
	}
	if err := execSQL(ctx, url, transport.MigrationSQL()+faultsSQL); err != nil {
		return err
	}
	version, err := postgresVersion(ctx, url)
	if err != nil {
		return err
	}
	for {
		if _, err := fmt.Fprintf(os.Stdout, "%s\n%s\n", url, version); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-restart:
		}
		if err := server.Restart(); err != nil {
			return err
		}
	}
}

// postgresVersion returns the server's version, without the packager's name that may follow it.
func postgresVersion(ctx context.Context, url string) (string, error) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return "", err
	}
	version, _, _ := strings.Cut(conn.PgConn().ParameterStatus("server_version"), " ")
	return version, conn.Close(ctx)
}

func limitPostgresTopic(maxBytes int, condition string) func(context.Context, destination) error {
	return func(ctx context.Context, d destination) error {
		return execSQL(ctx, d.URL, "INSERT INTO limits VALUES ($1, $2, $3)", d.name, maxBytes, condition)
	}
}

func freePostgresTopic(ctx context.Context, d destination) error {
	return execSQL(ctx, d.URL, "DELETE FROM limits WHERE topic = $1", d.name)
}

func execSQL(ctx context.Context, url, sql string, args ...any) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, sql, args...)
	return errors.Join(err, conn.Close(ctx))
}
