// SPDX-License-Identifier: Apache-2.0

package login

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/internal/certdate"
	"github.com/longshore-go/longshore/plugins/internal/secret"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// assertionType marks a client assertion as a JWT (RFC 7523, section 2.2).
const assertionType = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"

// tokenEndpoint gets tokens with OAuth's client credentials grant.
type tokenEndpoint struct{ *settings.OAuth2 }

// load reads the endpoint's files. It runs for each token, so that users can rotate them.
func (e tokenEndpoint) load() (*clientcredentials.Config, *tls.Config, error) {
	trust, err := credential.TLS{CA: e.CA}.Load()
	if f, ok := errors.AsType[*core.Fault](err); ok {
		f.Diagnostics[0].Path = "oauth2.tls_ca"
	}
	if err != nil {
		return nil, nil, err
	}
	config := &clientcredentials.Config{TokenURL: e.TokenURL, ClientID: e.ClientID, Scopes: strings.Fields(e.Scope), EndpointParams: url.Values{}}
	if e.Audience != "" {
		config.EndpointParams.Set("audience", e.Audience)
	}
	if e.ClientAssertionFile == "" {
		config.ClientSecret, err = secret.Token(e.ClientSecret, "oauth2.client_secret_file", e.ClientSecretFile)
		return config, trust, err
	}
	assertion, err := readToken("oauth2.client_assertion_file", e.ClientAssertionFile)
	config.EndpointParams.Set("client_assertion", assertion)
	config.EndpointParams.Set("client_assertion_type", assertionType)
	// By default, the library would first add a Basic login with an empty password. RFC 6749 allows
	// only one login in a request.
	config.AuthStyle = oauth2.AuthStyleInParams
	return config, trust, err
}

func (e tokenEndpoint) fetch(ctx context.Context) (string, time.Time, error) {
	config, trust, err := e.load()
	if err != nil {
		return "", time.Time{}, fileError(err)
	}
	client := &http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: trust, DisableKeepAlives: true},
		// A redirect could take the secret to another server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	token, err := config.Token(context.WithValue(ctx, oauth2.HTTPClient, client))
	if err != nil {
		return "", time.Time{}, tokenError(err)
	}
	return token.AccessToken, token.Expiry, nil
}

// tokenError describes a failed token request. Package oauth2's own errors quote the URL and the
// response, and either may hold a secret.
func tokenError(err error) *Error {
	const prefix = "get an OAuth2 token: "
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		status := refusal.Response.StatusCode
		message := fmt.Sprintf("%sthe server answered with status %d%s", prefix, status, knownCode(refusal.ErrorCode))
		if status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout {
			return &Error{Message: message + "; check that server"}
		}
		return &Error{Message: message + "; check the settings in oauth2", Denied: true}
	}
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		if certdate.Invalid(err) {
			return &Error{Message: prefix + untrusted.Error() + "; " + certdate.Fix}
		}
		return &Error{Message: prefix + untrusted.Error() + "; check oauth2.tls_ca", Denied: true}
	}
	if unreachable, ok := errors.AsType[*url.Error](err); ok {
		return &Error{Message: prefix + unreachable.Err.Error() + "; check oauth2.token_url, and that the server is running"}
	}
	return &Error{Message: prefix + "the answer has no access token; check that oauth2.token_url is the token endpoint"}
}

// knownCode returns code in parentheses if RFC 6749 or 6750 defines it. Any other text is dropped,
// because a server may have echoed a secret in it.
func knownCode(code string) string {
	switch code {
	case "invalid_request", "invalid_client", "invalid_grant", "unauthorized_client", "unsupported_grant_type",
		"invalid_scope", "access_denied", "invalid_token", "insufficient_scope":
		return " (" + code + ")"
	}
	return ""
}
