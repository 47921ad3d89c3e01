// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/client"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

const (
	maxKeepAlive = math.MaxUint16 * time.Second
	// longest is the largest expiry or delay that can be set. One second more means "never expires" in MQTT.
	longest = (math.MaxUint32 - 1) * time.Second
)

// check parses the URL and applies the rules that the schema cannot express.
func (e *endpoint) check() []core.Diagnostic {
	var problems diagnostics
	s := &e.settings
	var bad *core.Diagnostic
	e.addresses, e.user, bad = client.ParseURLs(string(s.URL))
	if bad != nil {
		problems.add("url", bad.Message, bad.Fix)
	} else {
		problems.user(&e.user, s)
		problems.tls(e.addresses[0], s)
	}
	if slices.ContainsFunc(e.alpn(), func(name string) bool { return len(name) > math.MaxUint8 }) {
		problems.add("tls_alpn", "has a name longer than 255 bytes", "list protocol names, separated by commas")
	}
	if s.ClientID == "" && s.CleanStart != nil && !*s.CleanStart {
		problems.add("client_id", "is missing, and clean_start is false", "choose a stable id, so that the broker can resume the session")
	}
	problems.text("client_id", s.ClientID)
	problems.text("username", s.Username)
	if d := time.Duration(*s.KeepAlive); d < 0 || d > maxKeepAlive || d%time.Second != 0 {
		problems.add("keep_alive", fmt.Sprintf("is %v", d), "use whole seconds from 0 (off) to 65535")
	}
	problems.seconds("session_expiry", s.SessionExpiry)
	if s.Will != nil {
		problems.will(s.Will, s.MaxPacketSize)
		if d, end := time.Duration(s.Will.Delay), time.Duration(s.SessionExpiry); d%time.Second == 0 && d > end {
			problems.add("will.delay", fmt.Sprintf("is %v, but the session expires after %v", d, end),
				"raise session_expiry, or shorten it")
		}
	}
	if s.Birth != nil {
		problems.birth(s.Birth, s.MaxPacketSize)
	}
	return problems
}

type diagnostics []core.Diagnostic

func (w *diagnostics) add(path, message, fix string) {
	*w = append(*w, core.Diagnostic{Path: path, Message: message, Fix: fix})
}

// seconds checks a duration that MQTT encodes as whole seconds.
func (w *diagnostics) seconds(path string, value core.Duration) {
	if d := time.Duration(value); d < 0 || d > longest || d%time.Second != 0 {
		w.add(path, fmt.Sprintf("is %v", d), fmt.Sprintf("use whole seconds, at most %d", int64(longest/time.Second)))
	}
}

func (w *diagnostics) text(path, value string) {
	if why := badText(value); why != "" {
		w.add(path, why, "use up to 65535 bytes of text without control characters")
	}
}

// user merges the credentials from the URL and the settings.
func (w *diagnostics) user(user *client.Credentials, s *settings.Settings) {
	const fix = "set only one of them"
	switch {
	case user.Given && s.Username != "":
		w.add("username", "conflicts with the credentials in url", fix)
	case user.Given && !s.Password.IsZero():
		w.add("password", "conflicts with the credentials in url", fix)
	case user.Given:
		w.text("url", user.Username)
	default:
		user.Username, user.Password = s.Username, s.Password
	}
	if s.PasswordFile != "" && !user.Password.IsZero() {
		w.add("password_file", "is set together with a password", fix)
	}
	if n := len(user.Password.Reveal()); n > packet.MaxString {
		w.add("password", fmt.Sprintf("has %d bytes", n), "use at most 65535 bytes")
	}
}

// tls checks the TLS settings. The files are read at each connect.
func (w *diagnostics) tls(server client.Address, s *settings.Settings) {
	if !server.TLS {
		for _, f := range []struct{ path, value string }{
			{"tls_ca", s.TLSCA}, {"tls_cert", s.TLSCert}, {"tls_key", s.TLSKey}, {"tls_server_name", s.TLSServerName}, {"tls_alpn", s.TLSALPN},
		} {
			if f.value != "" {
				w.add(f.path, "is set, but "+server.String()+" does not use TLS", "use mqtts:// or wss:// in url, or remove this setting")
			}
		}
		return
	}
	switch {
	case s.TLSCert != "" && s.TLSKey == "":
		w.add("tls_key", "is required with tls_cert", "name the PEM file with the client key")
	case s.TLSKey != "" && s.TLSCert == "":
		w.add("tls_cert", "is required with tls_key", "name the PEM file with the client certificate")
	}
}

func (w *diagnostics) will(will *settings.Will, limit int64) {
	w.topic("will.topic", will.Topic)
	w.text("will.content_type", will.ContentType)
	w.payload("will.payload", will.Payload, limit)
	w.seconds("will.delay", will.Delay)
	w.seconds("will.expiry", will.Expiry)
}

func (w *diagnostics) birth(birth *settings.Birth, limit int64) {
	w.topic("birth.topic", birth.Topic)
	w.text("birth.content_type", birth.ContentType)
	w.payload("birth.payload", birth.Payload, limit)
}

func (w *diagnostics) topic(path, name string) {
	if message, fix := badTopic(name); message != "" {
		w.add(path, message, fix)
	}
}

func (w *diagnostics) payload(path, payload string, maxPacket int64) {
	if limit := min(packet.MaxString, maxPacket-packetRoom); int64(len(payload)) > limit {
		w.add(path, fmt.Sprintf("has %d bytes", len(payload)), fmt.Sprintf("use at most %d", limit))
	}
}
