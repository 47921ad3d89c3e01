// SPDX-License-Identifier: Apache-2.0

package pgclient

import (
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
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
		"Host=h;Database=hush":                          "Host is not a setting",
		"host=h keepalives_idle=hush":                   "keepalives_idle is not a number",
		"host=h gssencmode=require":                     "GSSAPI encryption is not supported",
		"host=h sslcrl=hush":                            "sslcrl is not supported",
		"host=h,password=hush":                          "part of another setting",
		"dbname= password=hush":                         "part of another setting",
		"password=two hush user=app":                    "single quotes",
		"Host=h;Username=u;Password=hush":               "part of another setting",
	} {
		if _, err := Parse(url); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: got %v, want %q without the password", url, err, want)
		}
	}
}

func TestCopiedConnectionStringsEqualThePlainOne(t *testing.T) {
	const url, settings = "postgres://u:pw@h/d", "host=h user=u dbname=d password='pw'"
	for _, typed := range []string{
		url + "\r\n", " " + url, "\ufeff" + url, `"` + url + `"`, "'" + url + "'\n",
		"DATABASE_URL=" + url, `export DATABASE_URL="` + url + `"`,
		settings, `"` + settings + `"`, "DSN=" + settings,
		url + "?keepalives=1&keepalives_idle=30&keepalives_interval=10&keepalives_count=5",
		settings + " keepalives=0 gssencmode=disable sslcompression=0 load_balance_hosts=random",
	} {
		if problem, _ := CheckForm(typed); problem != "" {
			t.Fatalf("%q %s", typed, problem)
		}
		c, err := Parse(typed)
		if err != nil {
			t.Fatalf("%q: %v", typed, err)
		}
		if got := c.ConnConfig; got.Host != "h" || got.User != "u" || got.Password != "pw" || got.Database != "d" || len(got.RuntimeParams) > 0 {
			t.Errorf("%q: got %+v", typed, got.Config)
		}
	}
}

func TestWhiteSpaceAroundARefusedPasswordIsNamed(t *testing.T) {
	t.Setenv("PGPASSWORD", "hush\n")
	for url, want := range map[string]bool{"postgres://u@h/d": true, "host=h password='hush '": true, "postgres://u:hush@h/d ": false} {
		err := HidePassword(url, &pgconn.PgError{Code: "28P01"})
		if strings.Contains(err.Error(), "white space") != want {
			t.Errorf("%s: got %v, want white space to be named: %v", url, err, want)
		}
	}
}

func TestKeepAliveSettingsReachTheDialer(t *testing.T) {
	got := keepAliveDialer(map[string]int{"keepalives_idle": 30, "keepalives_interval": 10, "keepalives_count": 5}).KeepAliveConfig
	if want := (net.KeepAliveConfig{Enable: true, Idle: 30 * time.Second, Interval: 10 * time.Second, Count: 5}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if off := keepAliveDialer(map[string]int{"keepalives": 0, "keepalives_idle": 30}); off.KeepAlive >= 0 || off.KeepAliveConfig.Enable {
		t.Errorf("got %+v for keepalives=0, want no probes", off)
	}
}

func TestNewConnectionsReadThePasswordFileAgain(t *testing.T) {
	t.Setenv("PGPASSWORD", "")
	path := filepath.Join(t.TempDir(), "pgpass")
	write := func(password string) {
		filetest.Write(t, path, "h:*:d:u:"+password)
	}
	write("old")
	c, err := Parse("postgres://u@h/d?passfile=" + url.QueryEscape(path))
	if err != nil {
		t.Fatal(err)
	}
	write("new")
	conn := c.ConnConfig.Copy()
	if err := c.BeforeConnect(t.Context(), conn); err != nil || conn.Password != "new" {
		t.Errorf("got the password %q and %v, want the new one", conn.Password, err)
	}
}
