// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/longshore-go/longshore/internal/testkit/certtest"
)

// administrator is the superuser role, used by this package and by the broker's
// internal clients.
const administrator = "admin"

// secrets holds a broker's credentials: a token signing key, a CA and certificates.
type secrets struct {
	dir string
	key []byte
}

func (s *secrets) path(name string) string { return filepath.Join(s.dir, name) }

func newSecrets(dir string) (*secrets, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	s := &secrets{dir: dir, key: make([]byte, 32)}
	_, _ = rand.Read(s.key) // it does not fail
	if err := os.WriteFile(s.path("token-key"), s.key, 0o600); err != nil {
		return nil, err
	}
	return s, s.writeCertificates()
}

// token returns a JWT for a role, signed with HS256.
func (s *secrets) token(role string) string {
	body, _ := json.Marshal(map[string]string{"sub": role}) // cannot fail
	part := base64.RawURLEncoding.EncodeToString
	signed := part([]byte(`{"alg":"HS256"}`)) + "." + part(body)
	mac := hmac.New(sha256.New, s.key)
	mac.Write([]byte(signed))
	return signed + "." + part(mac.Sum(nil))
}

func (s *secrets) configLines(c Config, tlsPort int) []string {
	var lines []string
	const providers = "org.apache.pulsar.broker.authentication."
	if c.Tokens {
		lines = append(lines, "authenticationEnabled=true",
			"authenticationProviders="+providers+"AuthenticationProviderToken,"+providers+"AuthenticationProviderTls",
			"tokenSecretKey=file://"+s.path("token-key"), "superUserRoles="+administrator,
			"brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
			"brokerClientAuthenticationParameters=token:"+s.token(administrator))
	}
	if c.Authorize {
		lines = append(lines, "authorizationEnabled=true", "allowAclChangesOnNonExistentTopics=true")
	}
	if c.TLS {
		lines = append(lines, fmt.Sprintf("brokerServicePortTls=%d", tlsPort), "tlsCertificateFilePath="+s.path("server.pem"),
			"tlsKeyFilePath="+s.path("server-key.pem"), "tlsTrustCertsFilePath="+s.path("ca.pem"))
	}
	return lines
}

func (s *secrets) writeCertificates() error {
	authority := certtest.NewAuthority()
	return errors.Join(
		authority.Write(s.path("ca.pem"), ""),
		authority.Issue("localhost", "127.0.0.1").Write(s.path("server.pem"), s.path("server-key.pem")),
		authority.Issue("client").Write(s.path("client.pem"), s.path("client-key.pem")),
	)
}
