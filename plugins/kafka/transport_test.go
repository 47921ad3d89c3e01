// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func TestBadSettingsNameTheFieldAndTheFix(t *testing.T) {
	const good = `"brokers":"127.0.0.1:1",`
	const client = good + `"sasl":"oauthbearer","oauth2":{"client_id":"me",`
	for _, tt := range []struct{ name, json, field string }{
		{"no port", `"brokers":"a"`, "brokers"},
		{"port out of range", `"brokers":"a:70000"`, "brokers"},
		{"empty entry", `"brokers":"a:1,"`, "brokers"},
		{"scheme", `"brokers":"kafka://a:1"`, "brokers"},
		{"login in the address", `"brokers":"me:hunter2@a:1"`, "brokers"},
		{"two passwords", good + `"sasl":"plain","username":"me","password":"hunter2","password_file":"f"`, "password_file"},
		{"no user", good + `"sasl":"plain","password":"hunter2"`, "username"},
		{"no password", good + `"sasl":"plain","username":"me"`, "password"},
		{"no mechanism", good + `"username":"me","password":"hunter2"`, "sasl"},
		{"two protocols", `"brokers":"SSL://a:1,PLAINTEXT://b:1"`, "brokers"},
		{"PLAINTEXT with TLS", `"brokers":"PLAINTEXT://a:1","tls":true`, "brokers"},
		{"SASL_SSL without a login", `"brokers":"SASL_SSL://a:1"`, "sasl"},
		{"unknown mechanism", good + `"sasl":"hunter2"`, "sasl"},
		{"IAM without the SDK", good + `"sasl":"aws-msk-iam"`, "sasl"},
		{"token without a mechanism", good + `"token_file":"f"`, "sasl"},
		{"no token", good + `"sasl":"oauthbearer"`, "oauth2"},
		{"token and password", good + `"sasl":"oauthbearer","token_file":"f","password":"hunter2"`, "sasl"},
		{"two tokens", client + `"token_url":"https://a"},"token_file":"f"`, "token_file"},
		{"token URL without a scheme", client + `"token_url":"a/hunter2"}`, "oauth2.token_url"},
		{"login in the token URL", client + `"token_url":"https://me:hunter2@a"}`, "oauth2.token_url"},
		{"no client secret", client + `"token_url":"https://a"}`, "oauth2.client_secret"},
		{"two client secrets", client + `"token_url":"https://a","client_secret":"hunter2","client_secret_file":"f"}`, "oauth2.client_secret_file"},
		{"secret and assertion", client + `"token_url":"https://a","client_secret_file":"f","client_assertion_file":"hunter2"}`, "oauth2.client_assertion_file"},
		{"extension without a name", good + `"sasl":"oauthbearer","token_file":"f","sasl_extensions":"hunter2"`, "sasl_extensions"},
		{"no key", good + `"tls_cert":"f"`, "tls_key"},
		{"no certificate", good + `"tls_key":"f"`, "tls_cert"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := New().Configure(pluginapi.Settings{Options: pluginapi.NewOptions([]byte("{" + tt.json + "}"))})
			f, ok := errors.AsType[*core.Fault](err)
			if !ok || len(f.Diagnostics) != 1 || f.Diagnostics[0].Path != tt.field || f.Diagnostics[0].Fix == "" || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("got %v, want a fix for %s without the password", err, tt.field)
			}
		})
	}
}

func TestTheProtocolOfTheBrokersDecidesOnTLS(t *testing.T) {
	for brokers, want := range map[string]bool{
		"a:1,b:2":                          false,
		"PLAINTEXT://a:1, plaintext://b:2": false,
		"SASL_PLAINTEXT://a:1,b:2":         false,
		"a:1,ssl://b:2":                    true,
		"SASL_SSL://a:1,SASL_SSL://b:2":    true,
	} {
		list, err := parseBrokers(brokers)
		got := list.encrypts(new(settings.Settings))
		if err != nil || got != want || !slices.Equal(list.addresses, []string{"a:1", "b:2"}) {
			t.Errorf("%s: got %q, TLS %v, error %v; want TLS %v", brokers, list.addresses, got, err, want)
		}
	}
}

func TestSubscriptionsAreCheckedWithoutABroker(t *testing.T) {
	e, err := New().Configure(pluginapi.Settings{Options: pluginapi.NewOptions([]byte(`{"brokers":"127.0.0.1:1, [::1]:1"}`))})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ topic, options, field string }{
		{"Orders.eu_1-a", `{"group":"g","start":"2026-01-31T08:00:00+01:00"}`, ""},
		{"orders", `{"temporary":true}`, ""},
		{"orders", `{}`, "group"},
		{"orders", `{"group":"g","start":"newest"}`, "start"},
		{"orders/*", `{"group":"g"}`, "name"},
		{"..", `{"group":"g"}`, "name"},
		{strings.Repeat("a", 250), `{"group":"g"}`, "name"},
	} {
		r := pluginapi.Registration{Name: tt.topic, Options: pluginapi.NewOptions([]byte(tt.options))}
		var got string
		for _, f := range e.Inspect(pluginapi.Usage{Registrations: []pluginapi.Registration{r}}).Registrations[0].Findings {
			if !f.Risk {
				got += f.Option
			}
		}
		if got != tt.field {
			t.Errorf("%.20s %s: got findings for %q, want %q", tt.topic, tt.options, got, tt.field)
		}
	}
}

func FuzzParsePosition(f *testing.F) {
	const sum = 7
	f.Add(appendIdentity(nil, sum, &kgo.Record{Partition: 3, Offset: 1 << 40})[:positionSize])
	f.Fuzz(func(t *testing.T, b []byte) {
		partition, offset, ok := parsePosition(b, sum)
		if ok && (offset < 0 || !bytes.HasPrefix(appendIdentity(nil, sum, &kgo.Record{Partition: partition, Offset: offset}), b)) {
			t.Errorf("%x is not the position of offset %d in partition %d", b, offset, partition)
		}
	})
}

func FuzzParseBrokers(f *testing.F) {
	f.Add("a:9092, [::1]:9092")
	f.Add("SASL_SSL://a:9092")
	f.Add("me:secret@a:9092")
	f.Fuzz(func(t *testing.T, list string) {
		if _, err := parseBrokers(list); err == nil && strings.Contains(list, "@") {
			t.Errorf("accepted %q, whose login would be logged", list)
		}
	})
}

func TestOriginShowsPartitionAndOffset(t *testing.T) {
	position := appendIdentity(nil, 9, &kgo.Record{Partition: 3, Offset: 42})[:positionSize]
	if got, want := frame.DescribeOrigin(originFormat, position), "partition 3, offset 42"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
