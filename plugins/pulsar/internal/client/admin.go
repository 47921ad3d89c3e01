// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/client/deadpeer"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// maxAdminResponse limits a response's size. It fits the statistics of a topic with thousands of consumers.
const maxAdminResponse = 16 << 20

// Admin reads from Pulsar's admin API, with the endpoint's credentials. It is safe for concurrent
// use. The library's own admin package does not limit a response's size, or reload certificates.
type Admin struct {
	login     credentials
	settings  *settings.Settings
	transport *http.Transport
}

// AdminUsesTLS reports whether admin_url is an https URL.
func AdminUsesTLS(s *settings.Settings) bool {
	return strings.HasPrefix(strings.ToLower(string(s.AdminURL)), "https:")
}

func newAdmin(login credentials) *Admin {
	a := &Admin{login: login, settings: login.settings}
	a.transport = &http.Transport{DialContext: deadpeer.Dialer().DialContext, DialTLSContext: a.dialTLS, IdleConnTimeout: time.Minute}
	return a
}

// Configured reports whether admin_url is set.
func (a *Admin) Configured() bool { return a.settings.AdminURL != "" }

// Get decodes the JSON at an escaped path under /admin/v2/. Its error is a [*core.Fault].
// The code is FaultNotFound if Pulsar has no such object, FaultDenied without the permission,
// and FaultUnsupported without admin_url. Other faults are transient.
func (a *Admin) Get(ctx context.Context, path string, into any) error {
	if !a.Configured() {
		return fault.Permanent(core.FaultUnsupported, "admin_url is not set; set it to the HTTP address of the broker")
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(a.settings.OperationTimeout))
	defer cancel()
	status, body, err := a.fetch(ctx, strings.TrimSuffix(string(a.settings.AdminURL), "/")+"/admin/v2/"+path)
	switch {
	case err != nil:
		return a.unavailable(err.Error())
	case status == http.StatusNoContent: // the requested policy is not set
		return nil
	case status != http.StatusOK:
		return a.refusal(status, body)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return a.unavailable("its answer is not the expected JSON")
	}
	return nil
}

func (a *Admin) fetch(ctx context.Context, address string) (status int, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Accept", "application/json")
	response, err := (&http.Client{Transport: a}).Do(request)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return 0, nil, failed.Err
	}
	defer func() { _ = response.Body.Close() }()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxAdminResponse))
	return response.StatusCode, body, err
}

// RoundTrip adds the credentials to each request. They must survive redirects, because a broker
// redirects a request to the broker that owns the topic.
func (a *Admin) RoundTrip(request *http.Request) (*http.Response, error) {
	if AdminUsesTLS(a.settings) && request.URL.Scheme != "https" {
		return nil, errors.New("it redirects to an address without TLS")
	}
	request = request.Clone(request.Context())
	if err := a.authorize(request); err != nil {
		return nil, err
	}
	return a.transport.RoundTrip(request)
}

func (a *Admin) authorize(request *http.Request) error {
	if s := a.settings; s.Username != "" {
		request.SetBasicAuth(s.Username, s.Password.Reveal())
		return nil
	}
	token, err := Call(request.Context(), a.login.GetData)
	if len(token) > 0 {
		request.Header.Set("Authorization", "Bearer "+string(token))
	}
	return err
}

// dialTLS reads the certificates again for each connection.
func (a *Admin) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	config, err := loadTLS(a.settings)
	if err != nil {
		return nil, err
	}
	if !*a.settings.TLSVerifyHostname {
		config = anyHostname(a.settings)
	}
	return (&tls.Dialer{NetDialer: deadpeer.Dialer(), Config: config}).DialContext(ctx, network, address)
}

// refusal converts an HTTP error status to a fault. Only Pulsar gives a reason in JSON, so a 404 without
// a reason is taken to come from some other server, and does not prove that the object is missing.
func (a *Admin) refusal(status int, body []byte) *core.Fault {
	var answer struct {
		Reason string `json:"reason"`
	}
	_ = json.Unmarshal(body, &answer) // the reason is optional
	text := strings.TrimSpace(fmt.Sprintf("HTTP %d %s", status, answer.Reason))
	switch {
	case status == http.StatusNotFound && answer.Reason != "":
		return fault.Permanent(core.FaultNotFound, "%s", a.describe(text))
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return fault.Permanent(core.FaultDenied, "%s; grant this client's role permission on the topic", a.describe(text))
	default:
		return a.unavailable(text)
	}
}

func (a *Admin) unavailable(cause string) *core.Fault {
	return fault.Transient(core.FaultUnavailable, "check that admin_url is the broker's HTTP address", "%s", a.describe(cause))
}

func (a *Admin) describe(cause string) string {
	s := a.settings
	return fmt.Sprintf("ask the admin API at %s: %s", s.AdminURL, oneLine(hideSecrets(cause, s.Token.Reveal(), s.Password.Reveal())))
}
