// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// Sweep runs the cleanup of expired deduplication IDs and temporary groups that a session runs every minute.
func Sweep(ctx context.Context, s settings.Settings) error {
	s.MaxConnections = 1
	db, err := openDatabase(&s)
	if err != nil {
		return err
	}
	defer db.close()
	_, err = db.sweep(ctx, time.Unix(0, 0))
	return err
}
