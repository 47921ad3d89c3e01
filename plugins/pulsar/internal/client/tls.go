// SPDX-License-Identifier: Apache-2.0

package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// configureTLS checks the TLS files and sets the options. The files are read again
// for each connection.
func configureTLS(o *lib.ClientOptions, s *settings.Settings) error {
	if _, err := loadTLS(s); err != nil {
		return err
	}
	// TLSValidateHostname stays off: it would check every broker against the URL's first
	// host. Without it, crypto/tls checks the host that was dialed.
	o.TLSTrustCertsFilePath = s.TLSCA
	o.TLSMinVersion = tls.VersionTLS12
	if !*s.TLSVerifyHostname {
		o.TLSConfig = anyHostname(s)
	}
	return nil
}

// anyHostname returns a configuration that accepts a trusted certificate for any name.
func anyHostname(s *settings.Settings) *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS12,
		InsecureSkipVerify:   true, // VerifyConnection checks everything but the name
		VerifyConnection:     func(c tls.ConnectionState) error { return verifyChain(c.PeerCertificates, s) },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return loadCertificate(s) },
	}
}

func verifyChain(chain []*x509.Certificate, s *settings.Settings) error {
	c, err := loadTLS(s)
	if err != nil {
		return err
	}
	o := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
	for _, issuer := range chain[1:] {
		o.Intermediates.AddCert(issuer)
	}
	if _, err := chain[0].Verify(o); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

func loadTLS(s *settings.Settings) (*tls.Config, error) {
	return credential.TLS{CA: s.TLSCA, Cert: s.TLSCert, Key: s.TLSKey}.Load()
}

// loadCertificate returns the client certificate, which is empty if none is set.
func loadCertificate(s *settings.Settings) (*tls.Certificate, error) {
	c, err := loadTLS(s)
	if err != nil || len(c.Certificates) == 0 {
		return &tls.Certificate{}, err
	}
	return &c.Certificates[0], nil
}

// tlsFault explains why the library could not configure TLS. tls_ca is the only file that the library
// reads itself. Errors from the other files are already faults.
func tlsFault(err error) error {
	if errors.As(err, new(*core.Fault)) {
		return err
	}
	return settingFault(core.FaultInvalid, "load tls_ca: "+err.Error(), "tls_ca", "use a readable PEM file in UTF-8, without a byte order mark")
}
