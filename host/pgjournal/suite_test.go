// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/host/journaltest"
)

// Each subtest is a service of its own in one database, which also checks that services keep apart.
func TestSuite(t *testing.T) {
	t.Parallel()
	pool, services := newPool(t), 0
	journaltest.Run(t, func(t *testing.T) func() (journaltest.Store, error) {
		services++
		service := fmt.Sprint("service-", services)
		t.Parallel()
		return func() (journaltest.Store, error) {
			j, err := Open(t.Context(), pool, service)
			if err != nil {
				return journaltest.Store{}, err
			}
			return journaltest.Store{Journal: j, Inspector: j.Admin(), Close: func() error { return j.Close(context.Background()) }}, nil
		}
	})
}
