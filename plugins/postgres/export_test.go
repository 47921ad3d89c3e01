// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// Sweep does what a session does once a minute.
func Sweep(ctx context.Context, url core.Secret) error {
	db, err := openDatabase(&settings.Settings{URL: url, MaxConnections: 1})
	if err != nil {
		return err
	}
	defer db.close()
	_, err = db.sweep(ctx, time.Unix(0, 0))
	return err
}
