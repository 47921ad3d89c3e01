// SPDX-License-Identifier: Apache-2.0

package client

import (
	"os"
	"os/exec"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/certtest"
)

// The system's roots are trusted where no file is named. They are read once a
// process, so that another has to say so. On macOS, Go ignores SSL_CERT_FILE.
func TestSystemRoots(t *testing.T) {
	ca := certtest.NewAuthority()
	a := secure(t, presenting(ca.Issue("127.0.0.1")))
	caFile, _ := written(t, ca)
	otherFile, _ := written(t, certtest.NewAuthority())
	for file, want := range map[string]bool{caFile: true, otherFile: false} {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = append(os.Environ(), rootsVariable+"="+a.String(), "SSL_CERT_FILE="+file, "SSL_CERT_DIR=/nowhere")
		out, err := cmd.CombinedOutput()
		if (err == nil) != want {
			t.Errorf("trusted %v: %v: %s", want, err, out)
		}
	}
}
