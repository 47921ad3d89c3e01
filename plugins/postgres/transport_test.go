// SPDX-License-Identifier: Apache-2.0

package postgres_test

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

type options = settings.SubscribeOptions

func configure(t *testing.T, url string) pluginapi.Endpoint {
	return servicetest.Configure(t, postgres.New(), settings.Settings{URL: core.NewSecret(url)}, nil, nil)
}

func TestMalformedURLIsRefusedWithoutShowingThePassword(t *testing.T) {
	// If a malformed URL is wrongly accepted, the connection goes to this listener, even if the URL has no host.
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	address := listener.Addr().String()
	host, port, _ := net.SplitHostPort(address)
	t.Setenv("PGHOST", host)
	t.Setenv("PGPORT", port)
	for _, url := range []string{
		"postgres://app:hunter2%zz@" + address + "/shop",
		"postgres://app:hunter2@" + address + "/shop?sslmode=yes",
		"postgres://" + address + "/shop?password=hunter2&connect_timeout=soon",
		"postgres://" + address + "/shop&password=hunter2",
		"dbname= password=hunter2",
		"password='hunter2",
		"password=two hunter2",
		"password=two hunter2 user=app",
	} {
		_, err := configure(t, url).Connect(t.Context(), nil)
		fault, _ := errors.AsType[*core.Fault](err)
		if fault == nil || len(fault.Diagnostics) != 1 || fault.Diagnostics[0].Path != "url" || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want a fault about the URL, without the password", url, err)
		}
	}
}

func TestURLOfAnotherKindIsRefusedBeforeConnecting(t *testing.T) {
	for _, url := range []string{"", "postgresql+psycopg://app:hunter2@db/shop?sslmode=require", "app:hunter2@db/shop?sslmode=disable"} {
		raw, err := pluginapi.EncodeSettings(map[string]string{"url": url})
		if err != nil {
			t.Fatal(err)
		}
		_, err = postgres.New().Configure(pluginapi.Settings{Options: pluginapi.NewOptions(raw)})
		if err == nil || !strings.Contains(err.Error(), "use postgres://") || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want a fault about the URL, without the password", url, err)
		}
	}
}

func TestSchemaNameMustBePlainAndUnused(t *testing.T) {
	for _, name := range []string{"Staging", "a-b", "a; DROP TABLE b", "public", "longshore", "pg_queue", strings.Repeat("a", 64)} {
		raw, err := pluginapi.EncodeSettings(map[string]string{"url": "postgres://127.0.0.1/shop", "schema": name})
		if err != nil {
			t.Fatal(err)
		}
		_, settingErr := postgres.New().Configure(pluginapi.Settings{Options: pluginapi.NewOptions(raw)})
		if _, scriptErr := postgres.MigrationSQLFor(name); settingErr == nil || scriptErr == nil {
			t.Errorf("%q: got %v for the setting and %v for the script, want two errors", name, settingErr, scriptErr)
		}
	}
}

func TestInspectRefusesBadNamesAndGroups(t *testing.T) {
	endpoint := configure(t, "postgres://127.0.0.1/shop") // Inspect does not connect
	for _, c := range []struct {
		topic   string
		options options
		want    string
	}{
		{"t", options{}, "group is required"},
		{"t", options{Group: "g", Temporary: true}, "group conflicts with temporary"},
		{"t", options{Group: "a\nb"}, "group is not a valid name"},
		{"\xff", options{Group: "g"}, "name is not a valid name"},
		{strings.Repeat("ü", 128), options{Group: "g"}, "name is not a valid name"},
	} {
		encoded := servicetest.Options(t, c.options)
		usage := pluginapi.Usage{Registrations: []pluginapi.Registration{{Name: c.topic, Options: encoded}}}
		var got []string
		for _, finding := range endpoint.Inspect(usage).Registrations[0].Findings {
			got = append(got, finding.Option+" "+finding.Message)
		}
		servicetest.Expect(t, "findings", got, c.want)
	}
}
