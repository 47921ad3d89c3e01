// SPDX-License-Identifier: Apache-2.0

// Package certtest makes certificates for tests.
package certtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"time"
)

// validity is the lifetime of a certificate, which is long enough for a soak test.
const validity = 24 * time.Hour

// A Certificate is the certificate of a certificate authority (CA), or one that a CA
// has issued.
type Certificate struct{ tls.Certificate }

// NewAuthority returns a self-signed authority.
func NewAuthority() Certificate {
	return sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "test authority"}, NotBefore: time.Now().Add(-validity), NotAfter: time.Now().Add(validity),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil)
}

// Issue returns a server and client certificate for host names and IP addresses. The
// first name is also its common name.
func (c Certificate) Issue(names ...string) Certificate {
	return c.IssueUntil(time.Now().Add(validity), names...)
}

// IssueUntil is like Issue, with an expiry that may be in the past.
func (c Certificate) IssueUntil(expiry time.Time, names ...string) Certificate {
	return c.issue(time.Now().Add(-validity), expiry, names)
}

// IssueFrom is like Issue, for a certificate that is not valid before start.
func (c Certificate) IssueFrom(start time.Time, names ...string) Certificate {
	return c.issue(start, start.Add(validity), names)
}

func (c Certificate) issue(start, expiry time.Time, names []string) Certificate {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: names[0]}, NotBefore: start, NotAfter: expiry,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return sign(template, &c)
}

// Pool returns a pool that trusts only c.
func (c Certificate) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(c.Leaf)
	return pool
}

// Write writes the certificate, and its key unless keyFile is empty, as PEM.
func (c Certificate) Write(certFile, keyFile string) error {
	if err := writePEM(certFile, "CERTIFICATE", c.Leaf.Raw); err != nil || keyFile == "" {
		return err
	}
	return writePEM(keyFile, "PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(c.PrivateKey)))
}

func writePEM(file, kind string, der []byte) error {
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
}

// sign generates a key and returns a certificate for it, based on template. If issuer
// is nil, the certificate is self-signed.
func sign(template *x509.Certificate, issuer *Certificate) Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	parent, signer := template, any(key)
	if issuer != nil {
		parent, signer = issuer.Leaf, issuer.PrivateKey
	}
	der := must(x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer))
	return Certificate{tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}}
}

// must panics if err is not nil. It wraps calls that can fail only because of a bug in
// this package.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
