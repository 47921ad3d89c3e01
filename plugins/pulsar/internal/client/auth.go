// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/pulsar-client-go/pulsar/auth"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/internal/secret"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// credentials wraps a provider so that a closed client cannot connect. The library
// keeps dialing for unfinished requests after Close.
type credentials struct {
	auth.Provider
	ctx      context.Context
	settings *settings.Settings
}

func newCredentials(ctx context.Context, s *settings.Settings, tokens *tokenSource) (credentials, error) {
	c := credentials{auth.NewAuthDisabled(), ctx, s}
	var err error
	switch {
	case !s.Token.IsZero():
		c.Provider = auth.NewAuthenticationToken(s.Token.Reveal())
	case s.TokenFile != "":
		c.Provider = auth.NewAuthenticationTokenFromSupplier(func() (string, error) {
			return secret.Token(s.Token, "token_file", s.TokenFile)
		})
		_, err = c.GetData()
	case s.OAuth2 != nil:
		c.Provider = auth.NewAuthenticationTokenFromSupplier(tokens.token)
	case s.Username != "":
		c.Provider, err = auth.NewAuthenticationBasic(s.Username, s.Password.Reveal())
	case s.TLSCert != "":
		c.Provider = auth.NewAuthenticationTLS(s.TLSCert, s.TLSKey)
	}
	return c, err
}

// Init does nothing. The token is fetched during the connection attempt, so that a failure is retried.
func (credentials) Init() error { return nil }

func (c credentials) GetData() ([]byte, error) {
	if c.ctx.Err() != nil {
		return nil, context.Cause(c.ctx)
	}
	return c.Provider.GetData()
}

// GetTLSCertificate is called for each TLS connection, whatever the authentication method.
func (c credentials) GetTLSCertificate() (*tls.Certificate, error) {
	return loadCertificate(c.settings)
}

// credentialSetting names the setting to correct when authentication fails.
func credentialSetting(s *settings.Settings) string {
	switch {
	case s.TokenFile != "":
		return "token_file"
	case s.OAuth2 != nil:
		return "oauth2"
	case s.Username != "":
		return "password"
	case s.TLSCert != "" && s.Token.IsZero():
		return "tls_cert"
	}
	return "token"
}

// tokenSource adds a timeout and redaction to the library's OAuth2 provider, which
// caches and renews the token.
type tokenSource struct {
	ctx      context.Context
	settings *settings.OAuth2
	timeout  time.Duration
	current  atomic.Pointer[oauth2Provider]
}

type oauth2Provider struct {
	auth.Provider
	key oauth2Key
}

type oauth2Key struct {
	ID     string `json:"client_id"`
	Secret string `json:"client_secret"`
	file   string // the key file's content, from which the library reads further fields
}

// forget makes the next connection fetch a new token.
func (t *tokenSource) forget() { t.current.Store(nil) }

func (t *tokenSource) token() (string, error) {
	key, err := loadOAuth2Key(t.settings)
	if err != nil {
		return "", err
	}
	p := t.current.Load()
	if p == nil || p.key != key {
		if p, err = newOAuth2Provider(t.settings, key); err != nil {
			return "", err
		}
		t.current.Store(p)
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.timeout)
	defer cancel()
	token, err := Call(ctx, p.GetData)
	if err == nil {
		return string(token), nil
	}
	t.forget() // the provider may be stuck
	_, query, _ := strings.Cut(string(t.settings.IssuerURL), "?")
	text := oneLine(hideSecrets(err.Error(), query, key.Secret))
	f := settingFault(core.FaultDenied, "get an OAuth2 token: "+text, "oauth2", "check the issuer, the client credentials and the audience")
	rejections := []string{"invalid_", "unauthorized_client", "access_denied"} // RFC 6749 error codes
	if !slices.ContainsFunc(rejections, func(code string) bool { return strings.Contains(text, code) }) {
		f.Code, f.Transient = core.FaultUnavailable, true
	}
	return "", f
}

func loadOAuth2Key(s *settings.OAuth2) (key oauth2Key, err error) {
	if s.KeyFile == "" {
		return oauth2Key{ID: s.ClientID, Secret: secret.Trim(s.ClientSecret).Reveal()}, nil
	}
	data, err := credential.ReadFile("oauth2.key_file", s.KeyFile)
	if err != nil {
		return key, err
	}
	if json.Unmarshal(data, &key) != nil || key.ID == "" || key.Secret == "" {
		return key, settingFault(core.FaultInvalid, "the key file has no credentials", "oauth2.key_file", "use a JSON file with client_id and client_secret")
	}
	key.file = string(data)
	return key, nil
}

func newOAuth2Provider(s *settings.OAuth2, key oauth2Key) (*oauth2Provider, error) {
	inline, err := json.Marshal(key)
	if err != nil {
		return nil, err
	}
	p, err := auth.NewAuthenticationOAuth2WithParams(map[string]string{
		auth.ConfigParamType:      auth.ConfigParamTypeClientCredentials,
		auth.ConfigParamIssuerURL: string(s.IssuerURL),
		auth.ConfigParamAudience:  s.Audience,
		auth.ConfigParamScope:     s.Scope,
		auth.ConfigParamKeyFile:   "data://" + cmp.Or(key.file, string(inline)),
	})
	if err != nil {
		return nil, err
	}
	return &oauth2Provider{p, key}, p.Init()
}
