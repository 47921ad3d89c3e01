// SPDX-License-Identifier: Apache-2.0

package client

import (
	"crypto/tls"
	"os"
	"os/exec"
	"testing"
	"time"
)

// The system's roots are trusted where no file is named. They are read once a
// process, so that another has to say so. On macOS, Go ignores SSL_CERT_FILE.
func TestSystemRoots(t *testing.T) {
	ca := authorityOf(t)
	_, _, good := ca.issue(time.Now().Add(time.Hour), "127.0.0.1")
	a := secure(t, &tls.Config{Certificates: []tls.Certificate{good}})
	for file, want := range map[string]bool{ca.file: true, authorityOf(t).file: false} {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = append(os.Environ(), rootsVariable+"="+a.String(), "SSL_CERT_FILE="+file, "SSL_CERT_DIR=/nowhere")
		out, err := cmd.CombinedOutput()
		if (err == nil) != want {
			t.Errorf("trusted %v: %v: %s", want, err, out)
		}
	}
}
