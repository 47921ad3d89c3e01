// SPDX-License-Identifier: Apache-2.0

// Package certdate recognizes certificates that have expired or are not valid yet.
//
// No setting causes that error, and it often ends by itself, as when a device sets its clock after
// booting. A transport's Connect therefore returns it at once as a transient fault. A required
// endpoint then fails to start, and an optional one keeps trying.
package certdate

import (
	"crypto/x509"
	"errors"
)

// Fix is the advice for the user.
const Fix = "correct this machine's clock, or renew the server's certificate"

// Invalid reports whether err says that the current time is outside a certificate's validity period.
func Invalid(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired
}
