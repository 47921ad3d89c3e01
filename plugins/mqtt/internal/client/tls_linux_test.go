// SPDX-License-Identifier: Apache-2.0

package client

import (
	"os"
	"os/exec"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/certtest"
)

// Without a CA file, the client trusts the system's roots. Go loads them once per process, so each case
// runs in a subprocess. On macOS, Go ignores SSL_CERT_FILE.
func TestSystemRoots(t *testing.T) {
	ca := certtest.NewAuthority()
	a := serveTLS(t, serverConfig(ca.Issue("127.0.0.1")))
	caFile, _ := writeCert(t, ca)
	otherFile, _ := writeCert(t, certtest.NewAuthority())
	for file, want := range map[string]bool{caFile: true, otherFile: false} {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = append(os.Environ(), rootsVariable+"="+a.String(), "SSL_CERT_FILE="+file, "SSL_CERT_DIR=/nowhere")
		out, err := cmd.CombinedOutput()
		if (err == nil) != want {
			t.Errorf("trusted %v: %v: %s", want, err, out)
		}
	}
}
