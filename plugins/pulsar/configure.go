// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/client"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// endpoint is a configured transport.
type endpoint struct {
	name     string
	settings settings.Settings
	address  client.Address
	log      *slog.Logger
	lost     *pluginapi.LossCounter

	chunkTimeout time.Duration // overrides the timeout for incomplete chunked messages; set only by tests

	// Results of the last Inspect.
	readers []reader
	dead    []topic.Name // dead-letter topics that need a subscription
	schemas []*settings.Schema
}

// check parses the URL and finds the errors that the settings' schema cannot express. It
// reads no files.
func (e *endpoint) check() []core.Diagnostic {
	var wrong diagnostics
	s := &e.settings
	var err error
	if e.address, err = client.ParseURL(string(s.URL)); err != nil {
		wrong.url(err)
	} else {
		wrong.tls(e.address, s)
	}
	wrong.adminURL(s.AdminURL)
	wrong.auth(s)
	for _, f := range []struct{ path, value string }{
		{"default_subscription", s.DefaultSubscription}, {"producer_name", s.ProducerName},
		{"dead_letter_subscription", *s.DeadLetterSubscription}, {"listener_name", s.ListenerName},
	} {
		if why := badName(f.value); why != "" {
			wrong.add(f.path, why, nameFix)
		}
	}
	if s.Batching && s.Chunking {
		wrong.add("chunking", "cannot be combined with batching", "disable one of them")
	}
	if !s.Batching {
		const message, fix = "needs batching", "set batching: true, or remove it"
		if s.BatchDelay != 0 {
			wrong.add("batch_delay", message, fix)
		}
		if s.BatchMessages != 0 {
			wrong.add("batch_messages", message, fix)
		}
	}
	if s.BatchDelay >= s.PublishTimeout {
		wrong.add("batch_delay", fmt.Sprintf("is %v, but publish_timeout is %v", time.Duration(s.BatchDelay), time.Duration(s.PublishTimeout)),
			"use less than publish_timeout")
	}
	return wrong
}

// diagnostics collects errors in settings.
type diagnostics []core.Diagnostic

func (w *diagnostics) add(path, message, fix string) {
	*w = append(*w, core.Diagnostic{Path: path, Message: message, Fix: fix})
}

// url adds an error from parsing the URL.
func (w *diagnostics) url(err error) {
	bad, ok := errors.AsType[*client.AddressError](err)
	if !ok {
		w.add("url", err.Error(), "write it as in pulsar://broker:6650")
		return
	}
	w.add("url", fault.DisplayName(bad.Text)+": "+bad.Reason, bad.Fix)
}

// adminURL checks the address of the admin API.
func (w *diagnostics) adminURL(address settings.URL) {
	if address == "" {
		return
	}
	if !isHTTP(address) || strings.ContainsAny(string(address), "?#") {
		w.add("admin_url", "is not one HTTP URL without credentials or a query", "use a URL such as http://broker:8080")
	}
}

// isHTTP reports whether address is an http or https URL with one host and no credentials.
func isHTTP(address settings.URL) bool {
	u, err := url.Parse(string(address))
	if err != nil || u.Host == "" || u.User != nil || strings.Contains(u.Host, ",") {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http"
}

// tls checks the TLS settings.
func (w *diagnostics) tls(cluster client.Address, s *settings.Settings) {
	if !cluster.TLS && !client.AdminUsesTLS(s) {
		for _, f := range []struct {
			path  string
			given bool
		}{
			{"tls_ca", s.TLSCA != ""}, {"tls_cert", s.TLSCert != ""}, {"tls_key", s.TLSKey != ""},
			{"tls_verify_hostname", !*s.TLSVerifyHostname},
		} {
			if f.given {
				w.add(f.path, "is set, but "+cluster.String()+" does not use TLS", "use pulsar+ssl:// in url, or remove it")
			}
		}
		return
	}
	switch {
	case s.TLSCert != "" && s.TLSKey == "":
		w.add("tls_key", "is required with tls_cert", "set it to the certificate's key file")
	case s.TLSKey != "" && s.TLSCert == "":
		w.add("tls_cert", "is required with tls_key", "set it to the certificate file")
	}
}

// nameFix is the fix to suggest for an invalid name.
const nameFix = "use text without control characters"

// badName returns the reason why a string is not a valid name, or "" if it is valid.
func badName(name string) string {
	if !utf8.ValidString(name) {
		return "is not UTF-8"
	}
	for _, r := range name {
		if unicode.IsControl(r) {
			return "has a control character"
		}
	}
	return ""
}

// credentials returns the names of the authentication settings in use.
func credentials(s *settings.Settings) (names []string) {
	add := func(name string, set bool) {
		if set {
			names = append(names, name)
		}
	}
	add("token", !s.Token.IsZero())
	add("token_file", s.TokenFile != "")
	add("username", s.Username != "")
	add("oauth2", s.OAuth2 != nil)
	return names
}

// auth checks the authentication settings.
func (w *diagnostics) auth(s *settings.Settings) {
	if names := credentials(s); len(names) > 1 {
		w.add(names[1], "cannot be combined with "+names[0], "remove one of them")
	}
	if token := s.Token.Reveal(); badName(token) != "" || strings.Contains(token, " ") {
		w.add("token", "contains invalid characters", "use it as it was issued, without spaces or line breaks")
	}
	if (s.Username == "") != s.Password.IsZero() {
		w.add("password", "must be set together with username", "set both or neither")
	}
	if strings.Contains(s.Username, ":") {
		w.add("username", "contains a colon", "use a name without one")
	}
	o := s.OAuth2
	if o == nil {
		return
	}
	if !isHTTP(o.IssuerURL) {
		w.add("oauth2.issuer_url", "is not an HTTP URL without credentials", "use a URL such as https://auth.example.com")
	}
	if inline := o.KeyFile == ""; inline != (o.ClientID != "") || inline == o.ClientSecret.IsZero() {
		w.add("oauth2", "needs exactly one set of credentials", "set either client_id and client_secret, or key_file")
	}
}
