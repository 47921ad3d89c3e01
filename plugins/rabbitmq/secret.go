// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/plugins/internal/secret"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// renewInterval is the time between two readings of password_file on an open connection.
const renewInterval = time.Second

func readPassword(set *settings.Settings) (string, error) {
	return secret.Password(set.Password, "password_file", set.PasswordFile)
}

// renewSecret passes each new content of password_file to the broker, until ctx is done. An OAuth 2
// token expires on an open connection too. A reconnect would also renew it, but would raise the delivery
// count of each unacked message.
//
// The broker ignores a new password. It refuses a token by closing the connection, and the driver
// then dials until the file holds a valid one.
func (c *connection) renewSecret(ctx context.Context, set *settings.Settings, current string) {
	previous := current
	for backoff.Sleep(ctx, renewInterval) {
		latest, err := readPassword(set)
		// Wait for two equal readings, because the file may be half written.
		stable := err == nil && latest == previous
		previous = latest
		if !stable || latest == current {
			continue
		}
		if err := c.UpdateSecret(latest, "password_file has changed"); err != nil {
			_ = c.socket.Close() // force a reconnect, which logs in with the new secret
			return
		}
		current = latest
	}
}
