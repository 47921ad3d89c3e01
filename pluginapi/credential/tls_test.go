// SPDX-License-Identifier: Apache-2.0

package credential_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/pluginapi/credential"
)

func TestLoadReadsTheCurrentFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	settings := credential.TLS{CA: "ca.pem", Cert: "cert.pem", Key: "key.pem", ServerName: "broker"}
	for range 2 {
		ca := certtest.NewAuthority()
		client := ca.Issue("client")
		if err := errors.Join(ca.Write(settings.CA, ""), client.Write(settings.Cert, settings.Key)); err != nil {
			t.Fatal(err)
		}
		got, err := settings.Load()
		if err != nil {
			t.Fatal(err)
		}
		if !got.RootCAs.Equal(ca.Pool()) || !got.Certificates[0].Leaf.Equal(client.Leaf) || got.ServerName != "broker" {
			t.Errorf("Load() = %+v, want the files just written", got)
		}
	}
}

func TestLoadNamesTheWrongSetting(t *testing.T) {
	t.Chdir(t.TempDir())
	ca := certtest.NewAuthority()
	if err := errors.Join(ca.Issue("a").Write("a.pem", "a.key"), ca.Issue("b").Write("b.pem", "b.key"), os.WriteFile("empty", []byte("\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		settings      credential.TLS
		setting, want string
	}{
		{credential.TLS{CA: "missing"}, "tls_ca", syscall.ENOENT.Error()},
		{credential.TLS{CA: "empty"}, "tls_ca", "is empty"},
		{credential.TLS{Cert: "a.pem", Key: "-----BEGIN PRIVATE KEY-----"}, "tls_key", "instead of its path"},
		{credential.TLS{CA: "."}, "tls_ca", "not a regular file"},
		{credential.TLS{CA: "a.key"}, "tls_ca", "contains no certificate"},
		{credential.TLS{Cert: "a.pem"}, "tls_key", "is required"},
		{credential.TLS{Key: "a.key"}, "tls_cert", "is required"},
		{credential.TLS{Cert: "missing", Key: "a.key"}, "tls_cert", syscall.ENOENT.Error()},
		{credential.TLS{Cert: "a.pem", Key: "missing"}, "tls_key", syscall.ENOENT.Error()},
		{credential.TLS{Cert: "a.pem", Key: "b.key"}, "tls_cert", "does not match"},
	} {
		_, err := c.settings.Load()
		f, ok := errors.AsType[*core.Fault](err)
		if !ok || f.Code != core.FaultInvalid || f.Diagnostics[0].Path != c.setting || !strings.Contains(f.Error(), c.want) {
			t.Errorf("%+v: got %v, want an invalid %s with %q", c.settings, err, c.setting, c.want)
		}
	}
}

func TestReadFileRemovesWhatEditorsAdd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "password")
	for _, content := range []string{"\uFEFF a \r\n", "\xff\xfe \x00a\x00 \x00\r\x00\n\x00"} {
		filetest.Write(t, path, content)
		if got, err := credential.ReadFile("password_file", path); err != nil || string(got) != " a " {
			t.Errorf("%q: got %q, %v, want the password with its spaces", content, got, err)
		}
	}
}

func TestReadFileQuotesOnlyAValueThatIsSurelyAPath(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.Mkdir("secrets", 0o700); err != nil {
		t.Fatal(err)
	}
	for value, want := range map[string]bool{
		"eyJhbGciOiJub25lIn0.e30.":         false,
		strings.Repeat("eyJhbGci", 1000):   false,
		"/9j4Qk/c2VjcmV0+==":               false,
		`{"client_secret":"a/b"}`:          false,
		"./hunter2":                        false,
		"secrets/missing":                  true,
		"./secrets/missing":                true,
		filepath.Join(dir, "no", "volume"): true,
	} {
		_, err := credential.ReadFile("token_file", value)
		if err == nil || strings.Contains(err.Error(), value) != want {
			t.Errorf("%.40q: got %.200v, want an error that quotes the value: %v", value, err, want)
		}
	}
}
