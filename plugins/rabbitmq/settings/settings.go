// SPDX-License-Identifier: Apache-2.0

// Package settings holds the settings of the RabbitMQ transport and the options of
// its subscriptions and messages.
package settings

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/credential"
)

// Settings configures a RabbitMQ endpoint. Only URL is required; the field tags give the defaults.
type Settings struct {
	// URL lists the servers in the order to try them, such as amqp://a/shop,amqp://b/shop. The path
	// is the virtual host. amqps:// connects with TLS. Add ?heartbeat=30 to change the heartbeat
	// timeout from 10 seconds.
	URL URL `json:"url" required:"true" list:"true" doc:"Comma-separated servers, such as amqp://a/shop,amqps://b/shop. The path is the virtual host. Add ?heartbeat=30 to change the heartbeat timeout from 10 seconds."`
	// Username is the user to log in as. If neither it nor URL names a user, the transport logs in
	// with the client certificate, or as guest if there is no certificate.
	Username string `json:"username,omitempty" doc:"The user to log in as. Without one, the client certificate logs in, or else guest."`
	// Password is the user's password.
	Password core.Secret `json:"password,omitempty" doc:"The user's password."`
	// PasswordFile is a file with the password or an OAuth 2 token. It can be replaced at any time.
	// With a token, the broker ignores Username.
	PasswordFile string `json:"password_file,omitempty" doc:"A file with the password or an OAuth 2 token. It can be replaced at any time."`
	credential.TLS
	// AutoCreate creates missing queues, and missing exchanges as topic exchanges. Existing ones
	// keep their arguments.
	AutoCreate bool `json:"auto_create,omitempty" doc:"Creates missing queues, and missing exchanges as topic exchanges. Existing ones keep their arguments."`
	// AllowUnroutable lets the broker discard a message that is published to an exchange with no
	// matching binding. Dead letters and replies are still refused.
	AllowUnroutable bool `json:"allow_unroutable,omitempty" doc:"Lets an exchange discard a message that no queue is bound to receive. Dead letters and replies are still refused."`
	// QueueType is the type of the queues to read and create: quorum or classic.
	QueueType string `json:"queue_type,omitempty" default:"quorum" enum:"quorum,classic" doc:"The type of the queues to read and create."`
	// MaxMessageSize is the maximum size in bytes of a published message, including its headers.
	// The default matches that of RabbitMQ 4.
	MaxMessageSize int64 `json:"max_message_size,omitempty" default:"16777216" min:"1024" max:"67108864" doc:"The largest payload plus headers to publish, in bytes. Set it to the broker's max_message_size."`

	_ struct{} `unsupported:"vhost" fix:"put the virtual host in the path of url, as in amqp://broker/shop"`
}

// PublishOptions configures one published message.
type PublishOptions struct {
	// Priority is the message's priority.
	Priority uint8 `json:"priority,omitempty" doc:"The message's priority."`
	// TTL is how long the message may wait in a queue. There is no limit by default.
	TTL core.Duration `json:"ttl,omitempty" min:"1ms" max:"87600h" doc:"How long the message may wait in a queue."`
}
