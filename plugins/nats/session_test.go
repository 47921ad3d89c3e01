// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

const secureConfig = `
tls { cert_file: %[1]q, key_file: %[2]q, ca_file: %[3]q, verify: true, timeout: 60 }
authorization { timeout: 60, users: [
  {user: admin, password: secret}
  {user: deaf, password: secret, permissions: {subscribe: {deny: ">"}}}
  {user: limited, password: secret, permissions: {
    subscribe: "_INBOX.>"
    publish: {deny: ["open.denied", "$JS.API.STREAM.CREATE.>", "$JS.API.CONSUMER.CREATE.*.nocreate.>", "$JS.API.CONSUMER.MSG.NEXT.*.nopull", "$JS.ACK.*.noack.>", "$JS.ACK.*.*.*.noack.>"]}
  }}
]}`

func TestTLSLoginsAndPermissions(t *testing.T) {
	t.Parallel()
	dir, authority := t.TempDir(), certtest.NewAuthority()
	files := credential.TLS{CA: filepath.Join(dir, "ca"), Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key")}
	check(t, authority.Write(files.CA, ""))
	check(t, authority.Issue("127.0.0.1").Write(files.Cert, files.Key))
	server := daemon.Start(t, natsbroker.Config{Extra: fmt.Sprintf(secureConfig, files.Cert, files.Key, files.CA)}.Setup)
	as := func(t *testing.T, user string) *fixture {
		f := fixtureAt(t, server.URL, natsgo.UserInfo("admin", "secret"), natsgo.RootCAs(files.CA), natsgo.ClientCert(files.Cert, files.Key))
		f.name, f.settings.TLS, f.settings.Username, f.settings.PasswordFile = "open", files, user, filetest.Temp(t, "file", "secret\n")
		return f
	}
	as(t, "admin").createStream(jetstream.StreamConfig{})

	for want, change := range map[string]func(*settings.Settings){
		"check username and password": func(s *settings.Settings) { s.PasswordFile, s.Password = "", core.NewSecret("wrong") },
		"white space":                 func(s *settings.Settings) { s.PasswordFile = filetest.Temp(t, "file", "secret \n") },
		"check tls_ca":                func(s *settings.Settings) { s.CA = "" },
		"remove tls_first":            func(s *settings.Settings) { s.TLSFirst = true },
		"subscribe to _INBOX.>":       func(s *settings.Settings) { s.Username = "deaf" },
		"enable TLS":                  func(s *settings.Settings) { s.URL = settings.URL(shared.Server(t).URL) },
	} {
		t.Run(want, func(t *testing.T) {
			f := as(t, "admin")
			change(&f.settings)
			_, err := f.dial(f.settings)
			wantFault(t, err, core.FaultDenied, want)
		})
	}
	t.Run("denied subscriptions fail at startup", func(t *testing.T) {
		f := as(t, "limited")
		f.settings.AutoCreate = true
		for _, c := range [][3]string{{"new", "g", "STREAM.CREATE.new"}, {"open", "nocreate", "CONSUMER.CREATE.open"}, {"open", "nopull", "MSG.NEXT.open.nopull"}} {
			_, err := f.open(c[0], options{Group: c[1]})
			wantFault(t, err, core.FaultDenied, c[2], "publish permissions")
		}
	})
	t.Run("a denied publish is refused alone", func(t *testing.T) {
		f := as(t, "limited")
		denied := servicetest.Message("open.denied", "1")
		errs := f.publish(f.connect(), denied, servicetest.Message("open.allowed", "2"), denied)
		wantFault(t, errs[0], core.FaultDenied, "open.denied")
		check(t, errs[1])
		wantFault(t, errs[2], core.FaultDenied, "open.denied")
	})
	t.Run("a denied ack marks the subscription as down", func(t *testing.T) {
		f := as(t, "limited")
		f.produce("1")
		sub, reasons := f.subscribe(f.name, options{Group: "noack"}), new(logtest.Log)
		sub.Subscription.(pluginapi.ProblemReporter).ReportProblem(func(err error) { _, _ = fmt.Fprintln(reasons, err) })
		sub.settle(ack, sub.expect("1")...)
		waittest.Until(t, "the reason", func() bool { return len(reasons.Lines("may not publish to $JS.ACK.")) > 0 })
		f.awaitLog("WARN", "will not be logged")
	})
}

func TestCredentialsFileLogin(t *testing.T) {
	t.Parallel()
	must := func(s string, err error) string { check(t, err); return s }
	newKey := func(create func() (nkeys.KeyPair, error)) (nkeys.KeyPair, string) {
		key, err := create()
		check(t, err)
		return key, must(key.PublicKey())
	}
	operator, operatorID := newKey(nkeys.CreateOperator)
	account, accountID := newKey(nkeys.CreateAccount)
	_, systemID := newKey(nkeys.CreateAccount)
	claims := jwt.NewAccountClaims(accountID)
	claims.Limits.DiskStorage = jwt.NoLimit
	server := daemon.Start(t, natsbroker.Config{Extra: fmt.Sprintf("operator: %q\nsystem_account: %s\nresolver: MEMORY\nresolver_preload: {%[2]s: %q, %s: %q}",
		must(jwt.NewOperatorClaims(operatorID).Encode(operator)), systemID, must(jwt.NewAccountClaims(systemID).Encode(operator)), accountID, must(claims.Encode(operator)))}.Setup)
	credentials := func(issuer nkeys.KeyPair, expires int64) string {
		user, id := newKey(nkeys.CreateUser)
		seed, err := user.Seed()
		check(t, err)
		claims := jwt.NewUserClaims(id)
		claims.Expires = expires
		content, err := jwt.FormatUserConfig(must(claims.Encode(issuer)), seed)
		check(t, err)
		return filetest.Temp(t, "file", content)
	}
	valid := credentials(account, 0)
	f := fixtureAt(t, server.URL, natsgo.UserCredentials(valid))
	content, err := os.ReadFile(valid)
	check(t, err)
	pasted := strings.ReplaceAll(string(content), "\n", " \r\n  ")
	f.settings.AutoCreate, f.settings.CredentialsFile = true, filetest.Temp(t, "file", pasted)
	check(t, f.publish(f.connect(), servicetest.Message(f.name, "1"))[0])

	stranger, _ := newKey(nkeys.CreateAccount)
	f.settings.CredentialsFile = credentials(stranger, 0)
	_, err = f.dial(f.settings)
	wantFault(t, err, core.FaultDenied, "credentials_file")
	f.settings.CredentialsFile = filetest.Temp(t, "file", "something else")
	_, err = f.dial(f.settings)
	wantFault(t, err, core.FaultInvalid, "credentials_file")

	// The server closes the connection when the JWT expires, and refuses logins until the credentials file is renewed.
	var conn pluginapi.Conn
	waittest.Until(t, "a login before the expiry", func() bool {
		f.settings.CredentialsFile = credentials(account, time.Now().Unix()+2)
		conn, err = f.dial(f.settings)
		return err == nil
	})
	var link atomic.Pointer[pluginapi.LinkState]
	conn.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) { link.Store(&s) })
	waittest.Until(t, "a refused login", func() bool { return strings.Contains(link.Load().Reason, "credentials_file") })
	wantTransient(t, f.publish(conn, servicetest.Message(f.name, "2"))[0])
	check(t, os.Rename(credentials(account, 0), f.settings.CredentialsFile))
	waittest.Until(t, "the link is up", func() bool { return link.Load().Up })
	check(t, f.publish(conn, servicetest.Message(f.name, "2"))[0])
}

func TestNKeyLoginWithTLSFirst(t *testing.T) {
	t.Parallel()
	newUser := func() (public, seedFile string) {
		key, err := nkeys.CreateUser()
		check(t, err)
		public, publicErr := key.PublicKey()
		seed, seedErr := key.Seed()
		check(t, errors.Join(publicErr, seedErr))
		return public, filetest.Temp(t, "file", string(seed)+"\n")
	}
	public, seedFile := newUser()
	dir, authority := t.TempDir(), certtest.NewAuthority()
	ca, cert, key := filepath.Join(dir, "ca"), filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	check(t, authority.Write(ca, ""))
	check(t, authority.Issue("127.0.0.1").Write(cert, key))
	const config = "tls { cert_file: %q, key_file: %q, handshake_first: true, timeout: 60 }\nauthorization { timeout: 60, users: [{nkey: %s}] }"
	server := daemon.Start(t, natsbroker.Config{Extra: fmt.Sprintf(config, cert, key, public), TLSFirst: true}.Setup)
	f := &fixture{T: t, name: "orders"}
	f.settings = settings.Settings{URL: settings.URL(server.URL), AutoCreate: true, NKeyFile: seedFile, TLS: credential.TLS{CA: ca}}
	if _, err := f.dial(f.settings); !strings.Contains(wantTransient(t, err), "set tls_first") {
		t.Errorf("got %v, want advice to set tls_first", err)
	}
	f.settings.TLSFirst = true
	check(t, f.publish(f.connect(), servicetest.Message(f.name, "1"))[0])

	_, f.settings.NKeyFile = newUser()
	_, err := f.dial(f.settings)
	wantFault(t, err, core.FaultDenied, "nkey_file")
	f.settings.NKeyFile = filetest.Temp(t, "file", public)
	_, err = f.dial(f.settings)
	wantFault(t, err, core.FaultInvalid, "nkey_file", "no user seed")
}

func TestSecondServerIsTriedIfTheFirstIsDown(t *testing.T) {
	f := newFixture(t)
	port, release, err := freeport.Reserve()
	check(t, err)
	defer func() { check(t, release()) }()
	f.settings.URL = settings.URL(fmt.Sprintf("nats://127.0.0.1:%d, %s", port, string(f.settings.URL)))
	for range 8 { // repeat, because the client tries the servers in random order
		f.connect()
	}
}

func TestRestartWithARotatedToken(t *testing.T) {
	t.Parallel()
	token := filetest.Temp(t, "file", "first \r\n") // echo on Windows writes this trailing whitespace
	server := daemon.Start(t, natsbroker.Config{Extra: "authorization { token: first, timeout: 60 }"}.Setup)
	onDisk, inMemory := fixtureAt(t, server.URL, natsgo.Token("first")), fixtureAt(t, server.URL, natsgo.Token("first"))
	onDisk.createStream(jetstream.StreamConfig{})
	inMemory.createStream(jetstream.StreamConfig{Storage: jetstream.MemoryStorage})
	onDisk.settings.TokenFile, inMemory.settings.TokenFile, inMemory.settings.AutoCreate = token, token, true
	long := options{Group: "g", AckWait: core.Duration(time.Hour)}
	kept, lost, watcher := onDisk.subscribe(onDisk.name, long), inMemory.subscribe(inMemory.name, long), onDisk.subscribe(onDisk.name, options{Temporary: true})
	onDisk.produce("before")
	inMemory.produce("before")
	keptBefore, lostBefore := kept.expect("before"), lost.expect("before")

	check(t, server.Process.Stop())
	config := filepath.Join(server.Dir, "nats.conf")
	content, err := os.ReadFile(config)
	check(t, err)
	check(t, os.WriteFile(config, bytes.Replace(content, []byte("token: first"), []byte("token: second"), 1), 0o600))
	check(t, os.WriteFile(token, []byte("second"), 0o600))
	check(t, server.Start())
	onDisk.js = fixtureAt(t, server.URL, natsgo.Token("second")).js
	inMemory.js = onDisk.js

	// A delivery can be acked through the new connection.
	onDisk.produce("after")
	kept.settle(ack, append(keptBefore, kept.expect("after")...)...)
	waittest.Until(t, "both acks", func() bool { return onDisk.consumerInfo().NumAckPending == 0 })
	// A temporary subscription keeps its position.
	watcher.expect("before", "after")
	// The restart lost the in-memory stream. An old ack must not remove a new message with the same sequence number.
	check(t, inMemory.publish(inMemory.connect(), servicetest.Message(inMemory.name, "after"))[0])
	lost.expect("after")
	if got := lost.settle(ack, lostBefore...); got != pluginapi.ResultStale {
		t.Errorf("got %v, want stale", got)
	}
}
