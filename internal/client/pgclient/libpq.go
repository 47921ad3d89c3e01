// SPDX-License-Identifier: Apache-2.0

package pgclient

import (
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// applyClientSettings handles the settings that libpq applies itself and pgx does not know.
// pgx would send them to the server, which would refuse the connection.
func applyClientSettings(c *pgconn.Config) error {
	if err := applyKeepAlive(c); err != nil {
		return err
	}
	params := c.RuntimeParams
	for _, name := range slices.Sorted(maps.Keys(params)) {
		value := params[name]
		switch strings.ToLower(name) {
		case "fallback_application_name":
			if params["application_name"] == "" {
				params["application_name"] = value
			}
		case "gssencmode":
			if value != "disable" && value != "prefer" {
				return &ParseError{"GSSAPI encryption is not supported", "replace gssencmode with sslmode=verify-full"}
			}
		// Ignore the next settings, which have no effect here: only one host is the primary, and Go's TLS never compresses.
		case "load_balance_hosts", "sslcompression", "gsslib", "gssdelegation":
		// Refuse the next settings, because ignoring them would weaken a check or connect to another server.
		case "hostaddr", "requiressl", "requirepeer", "sslcrl", "sslcrldir", "ssl_min_protocol_version", "ssl_max_protocol_version":
			return &ParseError{name + " is not supported", "remove it, and use host, sslmode and sslrootcert"}
		// These keys do not set the host, so pgx would connect to its default host.
		case "host", "server", "pghost":
			return &ParseError{name + " is not a setting", "use postgres://USER:PASSWORD@HOST:5432/DATABASE, or host=HOST user=USER dbname=DATABASE"}
		default:
			continue
		}
		delete(params, name)
	}
	return nil
}

// applyKeepAlive moves the TCP keep-alive settings to the dialer.
func applyKeepAlive(c *pgconn.Config) error {
	given := map[string]int{}
	for _, name := range []string{"keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count"} {
		value, ok := c.RuntimeParams[name]
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(value, 10, 31)
		if err != nil {
			return &ParseError{name + " is not a number", "use a whole number without a unit"}
		}
		given[name] = int(n)
		delete(c.RuntimeParams, name)
	}
	if len(given) > 0 {
		c.DialFunc = keepAliveDialer(given).DialContext // pgx applies connect_timeout through the context
	}
	return nil
}

// keepAliveDialer returns a dialer for libpq's settings. For an omitted or zero time or count,
// Go's default applies.
func keepAliveDialer(settings map[string]int) *net.Dialer {
	if on, ok := settings["keepalives"]; ok && on == 0 {
		return &net.Dialer{KeepAlive: -1}
	}
	return &net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
		Enable:   true,
		Idle:     time.Duration(settings["keepalives_idle"]) * time.Second,
		Interval: time.Duration(settings["keepalives_interval"]) * time.Second,
		Count:    settings["keepalives_count"],
	}}
}
