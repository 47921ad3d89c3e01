// SPDX-License-Identifier: Apache-2.0

package serve_test

import (
	"errors"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
)

func TestJournalOnTmpfsOpensWithAWarning(t *testing.T) {
	var log logtest.Log
	c := serve.Config{Journal: storage.Config{Path: tempdir.In(t, "/dev/shm") + "/orders.db"}, Log: log.Logger()}
	opened := errors.New("the journal is open")
	if err := serve.Run(t.Context(), c, func(serve.Parts) (*host.Host, error) { return nil, opened }); !errors.Is(err, opened) {
		t.Fatalf("got %v, want an open journal", err)
	}
	if got := log.Lines("level=WARN", "L-CHECK", "is on tmpfs", "persistent disk"); len(got) != 1 {
		t.Errorf("got the log %q, want one warning", log.String())
	}
}
