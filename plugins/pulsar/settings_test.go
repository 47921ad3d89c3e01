// SPDX-License-Identifier: Apache-2.0

package pulsar_test

import (
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// Connect fails for an unreadable credential file or a certificate for another host. The fault names the setting.
func TestTLSAndTokenErrorsNameTheSetting(t *testing.T) {
	web := httptest.NewUnstartedServer(nil)
	web.Config.ErrorLog = log.New(io.Discard, "", 0)
	web.StartTLS() // its certificate is for 127.0.0.1, not for localhost
	defer web.Close()
	ca := filetest.Temp(t, "ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}))
	address := settings.URL(strings.Replace(web.URL, "https://127.0.0.1", "pulsar+ssl://localhost", 1))
	for _, tt := range []struct {
		name string
		set  settings.Settings
		code core.FaultCode
		path string
	}{
		{"no such authority", settings.Settings{TLSCA: "none"}, core.FaultInvalid, "tls_ca"},
		{"no such certificate", settings.Settings{TLSCert: "none", TLSKey: ca}, core.FaultInvalid, "tls_cert"},
		{"no such key", settings.Settings{TLSCert: ca, TLSKey: "none"}, core.FaultInvalid, "tls_key"},
		{"no such token", settings.Settings{TokenFile: "none"}, core.FaultInvalid, "token_file"},
		{"another host", settings.Settings{TLSCA: ca}, core.FaultDenied, "url"},
		{"another host, unchecked", settings.Settings{TLSCA: ca, TLSVerifyHostname: new(false)}, core.FaultUnsupported, "url"}, // TLS succeeds, but the server is not a broker
	} {
		tt.set.URL, tt.set.OperationTimeout = address, core.Duration(100*time.Millisecond)
		_, err := configure(t, tt.set).Connect(t.Context(), nil)
		f, ok := errors.AsType[*core.Fault](err)
		if !ok || f.Code != tt.code || f.Transient || len(f.Diagnostics) == 0 || f.Diagnostics[0].Path != tt.path {
			t.Errorf("%s: got %v", tt.name, err)
		}
	}
}
