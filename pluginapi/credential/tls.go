// SPDX-License-Identifier: Apache-2.0

package credential

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
)

// TLS holds a client's TLS settings, all of which are optional. Embed it in a
// transport's settings.
type TLS struct {
	// CA is a PEM file of trusted authorities. The default is the system's roots.
	CA string `json:"tls_ca,omitempty" doc:"PEM file of trusted authorities; defaults to the system's roots."`
	// Cert is a PEM file with the client certificate. It requires Key.
	Cert string `json:"tls_cert,omitempty" doc:"PEM file with the client certificate."`
	// Key is a PEM file with the certificate's key.
	Key string `json:"tls_key,omitempty" doc:"PEM file with the client key."`
	// ServerName is the name expected in the server's certificate. The default is the
	// host that is dialed.
	ServerName string `json:"tls_server_name,omitempty" doc:"Name expected in the server's certificate; defaults to the host that is dialed."`
}

// Load reads the files and returns a new configuration for TLS 1.2 or later. Errors
// are of type *core.Fault, and name the setting.
func (t TLS) Load() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.ServerName}
	if t.CA != "" {
		pem, err := ReadFile("tls_ca", t.CA)
		if err != nil {
			return nil, err
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, invalid("tls_ca", t.CA+" contains no certificate", "use a PEM file, which has a BEGIN CERTIFICATE line")
		}
	}
	if t.Cert != "" || t.Key != "" {
		pair, err := t.keyPair()
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

func (t TLS) keyPair() (tls.Certificate, error) {
	switch {
	case t.Key == "":
		return tls.Certificate{}, invalid("tls_key", "is required with tls_cert", "set both, even if one file holds both")
	case t.Cert == "":
		return tls.Certificate{}, invalid("tls_cert", "is required with tls_key", "set both, even if one file holds both")
	}
	cert, err := ReadFile("tls_cert", t.Cert)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadFile("tls_key", t.Key)
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return pair, invalid("tls_cert", fmt.Sprintf("%s and %s: %v", t.Cert, t.Key, err), "use a PEM certificate and its unencrypted key")
	}
	return pair, nil
}
