// SPDX-License-Identifier: Apache-2.0

package fault

import (
	"errors"
	"net"
	"reflect"
)

// TLS alerts that describe a temporary condition (RFC 8446, section 6).
const (
	alertInternal     = 80
	alertUserCanceled = 90
)

// RefusedByPeer reports whether err is a TLS alert by which the peer rejects our
// certificate or settings.
func RefusedByPeer(err error) bool {
	alert, ok := remoteAlert(err)
	return ok && alert != alertInternal && alert != alertUserCanceled
}

// remoteAlert returns the alert that the peer sent. Package tls does not export its type.
func remoteAlert(err error) (byte, bool) {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "remote error" || op.Err == nil {
		return 0, false
	}
	v := reflect.ValueOf(op.Err)
	if v.Kind() != reflect.Uint8 {
		return 0, false
	}
	return byte(v.Uint()), true
}
