// SPDX-License-Identifier: Apache-2.0

package login

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

const oauthFix = "check the token's expiry, issuer, audience and scope, and sasl_extensions"

// extensionPattern matches a SASL extension as RFC 7628 defines it, without control characters.
var extensionPattern = regexp.MustCompile(`^([A-Za-z]+)=([ -~]+)$`)

// oauthMechanism wraps the client's OAUTHBEARER mechanism. If a broker refuses a token, it reports a
// temporary error and gets a new token for the next login.
type oauthMechanism struct {
	sasl.Mechanism
	refused atomic.Bool // a broker has refused a token since the last login began
}

// oauthSession is the SASL exchange of one OAUTHBEARER login.
type oauthSession struct{ mechanism *oauthMechanism }

func newOAuth(s *settings.Settings, log *slog.Logger) (Login, error) {
	token, err := newTokenSource(s, log)
	if err != nil {
		return Login{}, err
	}
	extensions, _ := parseExtensions(s.SASLExtensions) // already validated by Check
	m := new(oauthMechanism)
	m.Mechanism = oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		value, err := token(ctx, m.refused.Swap(false))
		return oauth.Auth{Token: value, Extensions: extensions}, err
	})
	return Login{Mechanism: m, Fix: oauthFix, Exposes: "token"}, nil
}

// newTokenSource returns a function that gets the token. If early is set, that function skips the cache.
func newTokenSource(s *settings.Settings, log *slog.Logger) (func(ctx context.Context, early bool) (string, error), error) {
	if s.TokenFile != "" {
		_, err := readToken("token_file", s.TokenFile)
		return func(context.Context, bool) (string, error) {
			token, err := readToken("token_file", s.TokenFile)
			return token, fileError(err)
		}, err
	}
	if strings.HasPrefix(strings.ToLower(s.OAuth2.TokenURL), "http:") {
		log.Warn("the client secret or assertion is sent unencrypted; use https:// in oauth2.token_url")
	}
	endpoint := tokenEndpoint{s.OAuth2}
	_, _, err := endpoint.load()
	return newCache(log, endpoint.fetch).get, err
}

// readToken reads a file that holds an access token or an assertion.
func readToken(setting, path string) (string, error) {
	content, err := credential.ReadFile(setting, path)
	if err != nil {
		return "", err
	}
	words := strings.Fields(string(content))
	if len(words) != 1 {
		return "", invalid(setting, "does not hold one token", "write only the token to it, without Bearer or JSON")
	}
	return words[0], nil
}

func (m *oauthMechanism) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	_, first, err := m.Mechanism.Authenticate(ctx, host)
	return oauthSession{m}, first, err
}

// Challenge reads the broker's answer, which is empty unless it refuses the token.
func (s oauthSession) Challenge(answer []byte) (done bool, reply []byte, err error) {
	if len(answer) == 0 {
		return true, nil, nil
	}
	s.mechanism.refused.Store(true)
	var refusal struct{ Status string }
	_ = json.Unmarshal(answer, &refusal) // the status is only a hint
	return false, nil, &Error{Message: "the broker refused the token" + knownCode(refusal.Status) + "; " + oauthFix, Denied: true}
}

// parseExtensions parses a list such as a=1,b=2.
func parseExtensions(list string) (map[string]string, error) {
	extensions := make(map[string]string)
	if list == "" {
		return extensions, nil
	}
	for i, entry := range strings.Split(list, ",") {
		match := extensionPattern.FindStringSubmatch(strings.TrimSpace(entry))
		if match == nil || match[1] == "auth" {
			return nil, invalid("sasl_extensions", fmt.Sprintf("entry %d is not name=value", i+1), "write it like logicalCluster=lkc-1; a name has only letters, and is not auth")
		}
		extensions[match[1]] = match[2]
	}
	return extensions, nil
}
