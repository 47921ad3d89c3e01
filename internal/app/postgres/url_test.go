// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"strings"
	"testing"
)

func TestBadConnectionStringsNameTheCauseButNoPassword(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://u:hush%zz@h/d":                      "failed to parse as URL; check it",
		"postgres://u:hush/d":                           "invalid port",
		"postgres://u:hush@h:99999/d":                   "invalid port",
		"postgres://h/d?password=hush&hush":             "failed to parse as URL",
		"postgres://h/d&password=hush":                  "part of another setting",
		"postgres://u:hush@h/d?sslmode=on":              "use sslmode=disable",
		"postgres://u:hush@h/d?sslrootcert=/no/hush":    "TLS: no such file or directory",
		"postgres://u:hush@h/d?pool_max_conns=hush":     "cannot parse pool_max_conns",
		"host=h password=hush hush dbname=d":            "failed to parse as keyword/value",
		"host=h password = 'hush":                       "single quotes",
		"host=h connect_timeout=5;password=hush":        "invalid connect_timeout",
		"host=h target_session_attrs=any;password=hush": "unknown target_session_attrs value;",
		"host=h user= password=hush":                    "part of another setting",
		"host=h,password=hush":                          "part of another setting",
		"Host=h;Username=u;Password=hush":               "part of another setting",
	} {
		if _, err := parse(url); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: got %v, want %q without the password", url, err, want)
		}
	}
}
