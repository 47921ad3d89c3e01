// SPDX-License-Identifier: Apache-2.0

package redact

import "strings"

// PasswordHint returns a clause to append to the error for a refused login, if the password has
// white space around it. Otherwise it returns "". Users cannot see that white space, because no
// output shows a password.
func PasswordHint(password string) string {
	if password == strings.TrimSpace(password) {
		return ""
	}
	return "; the password starts or ends with white space: remove that unless it is intended"
}
