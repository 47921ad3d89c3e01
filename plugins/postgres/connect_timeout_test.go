// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// silentDatabase returns a database whose hosts never answer. It opens no socket.
func silentDatabase(t *testing.T, hosts string) *database {
	url := core.NewSecret("postgres://app@" + hosts + "/shop?sslmode=disable&connect_timeout=30")
	db, err := openDatabase(&settings.Settings{URL: url, MaxConnections: 1})
	if err != nil {
		t.Fatal(err)
	}
	config := db.pool.Config()
	db.pool.Close()
	config.BeforeConnect = nil
	config.ConnConfig.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	db.pool, err = pgxpool.NewWithConfig(db.open, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.close)
	return db
}

func TestEachHostGetsItsConnectTimeout(t *testing.T) {
	for hosts, want := range map[string]time.Duration{"127.0.0.1:1": 30 * time.Second, "127.0.0.1:1,127.0.0.1:2": time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := silentDatabase(t, hosts).ping(t.Context())
			if got := time.Since(began); got != want {
				t.Errorf("%s: gave up after %v, want %v: %v", hosts, got, want, err)
			}
		})
	}
}

func TestErrorNamesTheHostsLimitIfThatIsShorter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := silentDatabase(t, "127.0.0.1:1")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := db.explainCutShort(ctx, db.ping(ctx)); !strings.Contains(err.Error(), "WithConnectLimit") {
			t.Errorf("got %v, want the limit named", err)
		}
	})
}
