// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"testing"

	pgtest "github.com/longshore-go/longshore/internal/testkit/postgres"
)

func TestPostgreSQLQueueKeepsTheContract(t *testing.T) {
	t.Parallel()
	testContract(t, func(t *testing.T, rule contractRule) {
		if !rule.restarts {
			rule.check(emptyFixture(t).contract(rule.keepOrder))
			return
		}
		t.Parallel()
		s := pgtest.New(t, "fsync=off")
		f := fixtureAt(t, s.URL("postgres"))
		c := f.contract(rule.keepOrder)
		c.restart = func() {
			s.ShutDown(t)
			s.Start(t)
			f.db = f.newClient()
		}
		rule.check(c)
	})
}

func (f *fixture) contract(keepOrder bool) *contract {
	sub := f.subscribeWithOrder(f.connect(), options{Group: "g"}, keepOrder)
	store := func(key, payload string) { f.db.exec("SELECT publish('t', $1::text, $2::text)", payload, key) }
	return &contract{T: f.T, sub: sub.Subscription, keepOrder: keepOrder, store: store}
}
