// SPDX-License-Identifier: Apache-2.0

package client

import (
	"crypto/tls"
	"crypto/x509"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// configureTLS checks the TLS files and sets the options. The files are read again
// for each connection.
func configureTLS(o *lib.ClientOptions, s *settings.Settings) error {
	if _, err := loadRoots(s); err != nil {
		return err
	}
	if _, err := loadCertificate(s); err != nil {
		return err
	}
	// TLSValidateHostname stays off: it would check every broker against the URL's first
	// host. Without it, crypto/tls checks the host that was dialed.
	o.TLSTrustCertsFilePath, o.TLSCertificateFile, o.TLSKeyFilePath = s.TLSCA, s.TLSCert, s.TLSKey
	o.TLSMinVersion = tls.VersionTLS12
	if !*s.TLSVerifyHostname {
		o.TLSConfig = &tls.Config{
			MinVersion:           tls.VersionTLS12,
			InsecureSkipVerify:   true, // VerifyConnection checks everything but the name
			VerifyConnection:     func(c tls.ConnectionState) error { return verifyChain(c.PeerCertificates, s) },
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return loadCertificate(s) },
		}
	}
	return nil
}

func verifyChain(chain []*x509.Certificate, s *settings.Settings) error {
	roots, err := loadRoots(s)
	if err != nil {
		return err
	}
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	if _, err := chain[0].Verify(o); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// loadRoots returns the trusted authorities, or nil for the system's.
func loadRoots(s *settings.Settings) (*x509.CertPool, error) {
	if s.TLSCA == "" {
		return nil, nil
	}
	data, err := ReadFile("tls_ca", s.TLSCA)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(data) {
		return nil, settingFault(core.FaultInvalid, s.TLSCA+" contains no certificate", "tls_ca", "use a PEM file")
	}
	return pool, nil
}

// loadCertificate returns the client certificate, which is empty if none is set.
func loadCertificate(s *settings.Settings) (*tls.Certificate, error) {
	if s.TLSCert == "" {
		return &tls.Certificate{}, nil
	}
	cert, err := ReadFile("tls_cert", s.TLSCert)
	if err != nil {
		return nil, err
	}
	key, err := ReadFile("tls_key", s.TLSKey)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, settingFault(core.FaultInvalid, err.Error(), "tls_cert", "use a PEM certificate and its matching key")
	}
	return &pair, nil
}
