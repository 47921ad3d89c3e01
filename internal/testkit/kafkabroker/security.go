// SPDX-License-Identifier: Apache-2.0

package kafkabroker

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

// The logins of a broker with [Security]. They work with PLAIN and both SCRAM mechanisms.
// For OAUTHBEARER, see [Token].
const (
	Admin    = "admin" // may do anything
	Guest    = "guest" // may do only what an ACL allows
	Password = "test-password"
)

// Security describes a broker's secure listeners. Clients of the plain listener keep all permissions.
type Security struct {
	TLSURL        string // the listener that requires the client certificate, which has all permissions
	LoginURL      string // the listener that requires TLS and a SASL login
	CA, Cert, Key string // PEM files for clients
}

const secureProperties = `authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:CN=client;User:%[3]s
ssl.keystore.type=PEM
ssl.keystore.location=%[1]s
ssl.truststore.type=PEM
ssl.truststore.location=%[2]s
listener.name.tls.ssl.client.auth=required
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_%[3]s="%[5]s" user_%[4]s="%[5]s";
listener.name.login.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.login.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.login.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="%[3]s";
`

// Token returns an unsigned JWT for an OAUTHBEARER login as the given user. It expires after lifetime.
func Token(user string, lifetime time.Duration) string {
	encode := base64.RawURLEncoding.EncodeToString
	expiry := float64(time.Now().Add(lifetime).UnixMilli()) / 1000
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":%q,"exp":%.3f}`, user, expiry)) + "."
}

// setup writes the certificates, fills in sec and returns the broker's properties.
func (sec *Security) setup(s *daemon.Server) (string, error) {
	path := func(name string) string { return filepath.Join(s.Dir, name+".pem") }
	sec.CA, sec.Cert, sec.Key = path("ca"), path("client"), path("client-key")
	ca := certtest.NewAuthority()
	err := errors.Join(
		reserve(s, &sec.TLSURL, &sec.LoginURL), ca.Write(sec.CA, ""), ca.Issue("client").Write(sec.Cert, sec.Key),
		ca.Issue("127.0.0.1").Write(path("server"), path("server-key")),
	)
	// Kafka reads its key and certificate from one file.
	key, keyErr := os.ReadFile(path("server-key"))
	cert, certErr := os.ReadFile(path("server"))
	err = errors.Join(err, keyErr, certErr, os.WriteFile(path("keystore"), append(key, cert...), 0o600))
	return fmt.Sprintf(secureProperties, path("keystore"), sec.CA, Admin, Guest, Password), err
}

// scramUsers returns the arguments of Kafka's storage tool that add the SCRAM logins.
func scramUsers() (args []string) {
	for _, user := range []string{Admin, Guest} {
		for _, bits := range []int{256, 512} {
			args = append(args, "--add-scram", fmt.Sprintf("SCRAM-SHA-%d=[name=%s,password=%s]", bits, user, Password))
		}
	}
	return args
}
