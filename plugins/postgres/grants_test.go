// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/plugins/postgres"
)

const (
	revokeByDefault = "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC"
	revokeByHand    = "REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA longshore_queue FROM PUBLIC"

	// version1Grants is the manual's GRANT EXECUTE block, limited to the functions of schema version 1.
	version1Grants = `GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA longshore_queue TO shipping;
		GRANT EXECUTE ON FUNCTION publish, store, check_name, has_expired, first_uses, notify_readers TO web`

	everyFormOfPublish = `SELECT publish('sql', 'x', dedup_id => 'x'), publish('sql', 'x', 7),
		publish('sql', 'x', 7, '{}'::json), publish('sql', 'x', headers => '{}'::json),
		publish_bytes('sql', 'x'), publish_bytes('sql', 'x', headers => '{}'::json)`
)

// documentedGrants returns the manual's two blocks of grants.
func documentedGrants(t *testing.T) (tables, functions string) {
	page, err := os.ReadFile("../../docs/reference/transports/postgres.md")
	check(t, err)
	blocks := regexp.MustCompile("```sql\n(GRANT [^`]+)```").FindAllStringSubmatch(string(page), -1)
	if len(blocks) != 2 {
		t.Fatalf("the manual has %d blocks of grants, want 2", len(blocks))
	}
	return blocks[0][1], blocks[1][1]
}

// roles is a fixture with the manual's service and publisher roles. New connections use the service role.
type roles struct {
	*fixture
	service, publisher string
}

func newRoles(t *testing.T) roles {
	r := roles{fixture: emptyFixture(t)}
	r.service = r.useNewRole()
	r.publisher = r.service + " Publisher" // a name that needs quoting in SQL
	r.db.exec(`CREATE ROLE "` + r.publisher + `"`)
	return r
}

// grant runs GRANT statements from the manual, replacing its role names with the test's.
func (r roles) grant(sql string) {
	r.Helper()
	r.db.exec(strings.NewReplacer("shipping", r.service, "web", `"`+r.publisher+`"`).Replace(sql))
}

// expectLeastPrivileges checks that the service can call every function, and the publisher can only publish.
func (r roles) expectLeastPrivileges() {
	r.Helper()
	callableBy := func(role string) string {
		return `SELECT DISTINCT proname FROM pg_proc
			WHERE pronamespace = 'longshore_queue'::regnamespace AND has_function_privilege('` + role + `', oid, 'EXECUTE') ORDER BY 1`
	}
	r.db.expectRows(callableBy("public"), "")
	r.db.expectRows(callableBy(r.service), r.db.rows(callableBy("postgres")))
	r.db.expectRows(callableBy(r.publisher), "(check_name) (first_uses) (has_expired) (notify_readers) (publish) (publish_bytes) (store)")
	r.roundTrip(r.connect())
	r.db.exec(`SET ROLE "` + r.publisher + `"`)
	r.db.exec("SET search_path = longshore_queue") // the manual's grants end with RESET search_path
	r.db.exec(everyFormOfPublish)
}

func TestDocumentedGrantsSufficeWithoutExecuteForPublic(t *testing.T) {
	r := newRoles(t)
	r.db.exec(revokeByDefault)
	r.db.exec(postgres.MigrationSQL())
	tables, functions := documentedGrants(t)
	r.grant(tables + functions)
	r.expectLeastPrivileges()
}

// The roles get their grants at schema version 1. Some cases then apply version 2 without updating the grants.
func TestUpgradeGivesNewFunctionsTheGrantsOfTheirSiblings(t *testing.T) {
	tables, _ := documentedGrants(t)
	forEachOldVersion(t, func(t *testing.T, version int) {
		for name, revoke := range map[string]string{"by hand": revokeByHand, "by default": revokeByHand + ";" + revokeByDefault} {
			t.Run("revoked "+name, func(t *testing.T) {
				r := newRoles(t)
				r.createVersion(1)
				r.db.exec(revoke)
				r.grant(tables + version1Grants)
				if version > 1 {
					r.db.exec(stepSQL(2))
				}
				r.db.exec(postgres.MigrationSQL())
				r.expectLeastPrivileges()
			})
		}
	})
}

func TestUpgradeKeepsFunctionsPublicIfOnlyTheDefaultHasChanged(t *testing.T) {
	f := emptyFixture(t)
	f.createVersion(1)
	f.db.exec(revokeByDefault)
	f.db.exec(postgres.MigrationSQL())
	f.db.expectRows(privateFunctions, "")
}

const privateFunctions = `SELECT proname FROM pg_proc
	WHERE pronamespace = 'longshore_queue'::regnamespace AND NOT has_function_privilege('public', oid, 'EXECUTE') ORDER BY 1`

func TestMigrationKeepsThePrivilegesOfExistingFunctions(t *testing.T) {
	forEachOldVersion(t, func(t *testing.T, version int) {
		f := emptyFixture(t)
		f.createVersion(version)
		f.db.exec("REVOKE EXECUTE ON FUNCTION remove_group, settle FROM PUBLIC")
		f.db.exec(postgres.MigrationSQL())
		f.db.exec("REVOKE EXECUTE ON FUNCTION poll FROM PUBLIC")
		f.db.exec(postgres.MigrationSQL())
		f.db.expectRows(privateFunctions, "(poll) (remove_group) (settle)")
	})
}
