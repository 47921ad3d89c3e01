// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mosquitto

import (
	"errors"
	"path/filepath"

	"github.com/longshore-go/longshore/internal/testkit/certtest"
)

// certificates holds the paths of a CA certificate and of the certificates that it
// signed.
type certificates struct {
	ca, server, serverKey, client, clientKey string
}

// RenewCertificates writes a new authority and new certificates to the same files. The
// broker reads them when it starts.
func (b *Broker) RenewCertificates() {
	b.tb.Helper()
	path := func(name string) string { return filepath.Join(b.server.Dir, name+".pem") }
	c := &certificates{
		ca: path("ca"), server: path("server"), serverKey: path("server-key"), client: path("client"), clientKey: path("client-key"),
	}
	ca := certtest.NewAuthority()
	err := errors.Join(ca.Write(c.ca, ""), ca.Issue("localhost", "127.0.0.1").Write(c.server, c.serverKey), ca.Issue("client").Write(c.client, c.clientKey))
	if err != nil {
		b.tb.Fatal(err)
	}
	b.tls = c
}

func (c *certificates) configLines(requireClientCert bool) []string {
	lines := []string{"certfile " + c.server, "keyfile " + c.serverKey, "cafile " + c.ca}
	if requireClientCert {
		lines = append(lines, "require_certificate true")
	}
	return lines
}
