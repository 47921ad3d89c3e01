// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/pulsar-client-go/pulsar/auth"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// credentials wraps a provider so that a closed client cannot connect. The library
// keeps dialing for unfinished requests after Close.
type credentials struct {
	auth.Provider
	ctx context.Context
}

func newCredentials(ctx context.Context, s *settings.Settings) (credentials, error) {
	c := credentials{auth.NewAuthDisabled(), ctx}
	var err error
	switch {
	case !s.Token.IsZero():
		c.Provider = auth.NewAuthenticationToken(s.Token.Reveal())
	case s.TokenFile != "":
		c.Provider = auth.NewAuthenticationTokenFromSupplier(func() (string, error) {
			token, err := ReadFile("token_file", s.TokenFile)
			return string(token), err
		})
		_, err = c.GetData()
	case s.OAuth2 != nil:
		source := &tokenSource{ctx: ctx, settings: s.OAuth2, timeout: time.Duration(s.OperationTimeout)}
		c.Provider = auth.NewAuthenticationTokenFromSupplier(source.token)
	case s.Username != "":
		c.Provider, err = auth.NewAuthenticationBasic(s.Username, s.Password.Reveal())
	case s.TLSCert != "":
		c.Provider = auth.NewAuthenticationTLS(s.TLSCert, s.TLSKey)
	}
	return c, err
}

// Init leaves fetching a token to the connection attempt, which is retried.
func (credentials) Init() error { return nil }

func (c credentials) GetData() ([]byte, error) {
	if c.ctx.Err() != nil {
		return nil, context.Cause(c.ctx)
	}
	return c.Provider.GetData()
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
	secret string
}

func (t *tokenSource) token() (string, error) {
	p := t.current.Load()
	if p == nil {
		var err error
		if p, err = newOAuth2Provider(t.settings); err != nil {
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
	t.current.Store(nil) // it may be stuck, or its key file may have changed
	text := oneLine(redact(err.Error(), p.secret))
	f := settingFault(core.FaultDenied, "get an OAuth2 token: "+text, "oauth2", "check the issuer, the client credentials and the audience")
	rejections := []string{"invalid_", "unauthorized_client", "access_denied"} // RFC 6749 error codes
	if !slices.ContainsFunc(rejections, func(code string) bool { return strings.Contains(text, code) }) {
		f.Code, f.Transient = core.FaultUnavailable, true
	}
	return "", f
}

func newOAuth2Provider(s *settings.OAuth2) (*oauth2Provider, error) {
	key := struct {
		ID     string `json:"client_id"`
		Secret string `json:"client_secret"`
	}{s.ClientID, s.ClientSecret.Reveal()}
	data, err := json.Marshal(key)
	if s.KeyFile != "" {
		data, err = ReadFile("oauth2.key_file", s.KeyFile)
	}
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(data, &key) != nil || key.ID == "" || key.Secret == "" {
		return nil, settingFault(core.FaultInvalid, "the key file has no credentials", "oauth2.key_file", "use a JSON file with client_id and client_secret")
	}
	p, err := auth.NewAuthenticationOAuth2WithParams(map[string]string{
		auth.ConfigParamType:      auth.ConfigParamTypeClientCredentials,
		auth.ConfigParamIssuerURL: string(s.IssuerURL),
		auth.ConfigParamAudience:  s.Audience,
		auth.ConfigParamScope:     s.Scope,
		auth.ConfigParamKeyFile:   "data://" + string(data),
	})
	if err != nil {
		return nil, err
	}
	return &oauth2Provider{p, key.Secret}, p.Init()
}

// ReadFile returns the trimmed content of the file that a setting names.
func ReadFile(setting, path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if data = bytes.TrimSpace(data); err == nil && len(data) == 0 {
		err = fmt.Errorf("%s is empty", path)
	}
	if err != nil {
		return nil, settingFault(core.FaultInvalid, err.Error(), setting, "use a readable, non-empty file")
	}
	return data, nil
}
