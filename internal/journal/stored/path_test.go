// SPDX-License-Identifier: Apache-2.0

package stored

import "testing"

func TestAddressesAreDistinguishedFromPaths(t *testing.T) {
	for path, want := range map[string]bool{
		"host=db user=app dbname=shop":          true,
		"port=5432 dbname = shop":               true,
		"Host=db;Database=shop":                 true,
		"jdbc:postgresql://db/shop":             true,
		"jdbc:postgresql:shop":                  true,
		` "postgres://db/shop"`:                 true,
		"export DATABASE_URL='postgres://db/a'": true,
		`DATABASE_URL="host=db"`:                true,

		"retries.db":               false,
		"env=prod.db":              false,
		"host=web1/retries.db":     false,
		"./host=a":                 false,
		"/data/host=a/retries.db":  false,
		"/data/app@eu:1/orders.db": false,
		"my host=a":                false,
	} {
		if got := IsAddress(path); got != want {
			t.Errorf("IsAddress(%q) = %t, want %t", path, got, want)
		}
		if got := PrintablePath(path); got != path {
			t.Errorf("Printable(%q) = %q, want it unchanged", path, got)
		}
	}
}
