// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

func TestPermanentRefusalFailsConnectWithoutRetry(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		broker mosquitto.Config
		words  string
	}{
		{"a wrong password", mosquitto.Config{Users: map[string]string{"ann": "secret"}}, "not authorized (0x87)"},
		{"a client id that is banned", mosquitto.Config{Users: map[string]string{"ann": "hunter2"}, Lines: []string{"clientid_prefixes kit"}}, "not authorized (0x87)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := proxy.Start(t, mosquitto.Start(t, tt.broker).Address())
			set := settingsFor(p.URL(), "shop")
			set.Username, set.Password = "ann", core.NewSecret("hunter2")
			d, err := tryOpen(t, set, pluginapi.Usage{}) // must fail on the first CONNACK, not on the timeout
			f := fault(t, err)
			if f.Code != core.FaultDenied || f.Transient || len(f.Diagnostics) == 0 {
				t.Fatalf("%+v", err)
			}
			for _, w := range []string{"endpoint in", `"shop"`, p.Address(), tt.words} {
				if !strings.Contains(f.Message, w) {
					t.Errorf("%q lacks %q", f.Message, w)
				}
			}
			if strings.Contains(fmt.Sprintf("%+v %v %s", f, f.Diagnostics, d.log), "hunter2") {
				t.Errorf("the password is shown: %+v\n%s", f, d.log)
			}
			if n := p.Accepted(); n != 1 {
				t.Errorf("%d connections", n)
			}
		})
	}
}

func TestLowerGrantedQoSIsLoggedAndNarrowsProfiles(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{Lines: []string{"max_qos 0"}})
	u := topics(t, "a")
	d := opened(t, persistent(settingsFor(b.URL(), "shop")), u)
	s := d.subscribe(u.Registrations[0])
	if got := s.Profiles(); len(got) != 1 || got[0].Ack != core.AckNone || got[0].Address != "a" {
		t.Errorf("profiles %v", got)
	}
	if n := len(d.log.Lines("level=WARN", "granted=0", "asked=1", "filter=a")); n != 1 {
		t.Errorf("log %s", d.log)
	}
	b.PublishAll(mosquitto.Message{Topic: "a", QoS: 0}, "1")
	if ds, _ := d.receive(s, 1); ds[0].Profile != 0 {
		t.Errorf("profile %d", ds[0].Profile)
	}
}

// Subscribe validates its options even if Inspect has not seen them.
func TestSubscribeRefusesInvalidOptions(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	d := opened(t, settingsFor(b.URL(), b.Name("shop")), pluginapi.Usage{})
	d.subscribe(registration(t, b.Name("a"), settings.SubscribeOptions{}))
	for _, r := range []pluginapi.Registration{
		registration(t, b.Name("a/+"), settings.SubscribeOptions{}), registration(t, b.Name("a"), settings.SubscribeOptions{QoS: new(2)}),
		registration(t, b.Name("b"), settings.SubscribeOptions{Group: "g/h"}),
	} {
		_, err := d.conn.Subscribe(d.ctx, r)
		if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != core.FaultInvalid || f.Transient || f.Diagnostics[0].Fix == "" {
			t.Errorf("%s: %+v", r.Name, err)
		}
	}
	d.close()
	_, err := d.conn.Subscribe(context.Background(), registration(t, b.Name("c"), settings.SubscribeOptions{}))
	if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != core.FaultClosed {
		t.Errorf("after Close: %+v", err)
	}
}

// Connect reads the TLS files. Without a CA file, it trusts the system's root certificates.
func TestTLSErrorsNameTheSetting(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{TLS: true, ClientCertificates: true})
	cert, key := b.Certificate()
	good := settingsFor(b.URL(), "shop")
	good.TLSCA, good.TLSCert, good.TLSKey = b.CA(), cert, key
	d := opened(t, good, topics(t, "a"))
	s := d.subscribe(registration(t, "a", settings.SubscribeOptions{}))
	d.mustPublish(servicetest.Message("a", "1"))
	d.receive(s, 1)
	for name, tt := range map[string]struct {
		change func(*settings.Settings)
		code   core.FaultCode
		path   string
	}{
		"no such file":        {func(s *settings.Settings) { s.TLSCA = "/nowhere/ca.pem" }, core.FaultInvalid, "tls_ca"},
		"no certificate":      {func(s *settings.Settings) { s.TLSCA = key }, core.FaultInvalid, "tls_ca"},
		"no key":              {func(s *settings.Settings) { s.TLSKey = b.CA() }, core.FaultInvalid, "tls_cert"},
		"not in system roots": {func(s *settings.Settings) { s.TLSCA = "" }, core.FaultDenied, "tls_ca"},
		"another name":        {func(s *settings.Settings) { s.TLSServerName = "example.com" }, core.FaultDenied, "tls_server_name"},
	} {
		set := good
		tt.change(&set)
		_, err := tryOpen(t, set, pluginapi.Usage{})
		f, ok := errors.AsType[*core.Fault](err)
		if !ok || f.Code != tt.code || f.Transient || len(f.Diagnostics) == 0 || f.Diagnostics[0].Path != tt.path {
			t.Errorf("%s: %+v", name, err)
		}
	}
}

func TestPluginProcessTrustsSystemRoots(t *testing.T) {
	b := mosquitto.Start(t, mosquitto.Config{TLS: true})
	t.Setenv("SSL_CERT_FILE", b.CA())
	s := newService(t, b)
	s.Handle(s.subscription("t", 1), servicetest.Always(nil))
	s.Start()
	s.stop()
}

func TestAForbiddenResponseTopicDeadLettersItsRequestAtOnce(t *testing.T) {
	t.Parallel()
	b := mosquitto.Start(t, mosquitto.Config{Lines: []string{"allow_anonymous true"}, ACL: []string{"pattern readwrite t", "pattern readwrite dead"}})
	s := newService(t, b)
	host.HandleReply(s.subscription("t", 1), func(context.Context, *host.Message[[]byte]) ([]byte, error) {
		return []byte("pong"), nil
	}, host.DeadLetterTo(s.to("dead")))
	reader := connectAs(t, b.URL(), "reader")
	dead := reader.subscribe(registration(t, "dead", settings.SubscribeOptions{}))
	s.Start()
	b.Publish(mosquitto.Message{Topic: "t", Payload: []byte("ping"), QoS: 1, ResponseTopic: "forbidden"})
	reader.receiveOne(dead)
	s.stop()
	s.expectCodes(map[string]int{"L-REPLY": 1, "L-CAP-DL": 1})
}
