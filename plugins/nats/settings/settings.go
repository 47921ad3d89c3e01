// SPDX-License-Identifier: Apache-2.0

// Package settings holds the settings of the NATS JetStream transport and the options of its
// subscriptions.
package settings

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/credential"
)

// Settings configures a NATS endpoint. Only URL is required. Set at most one kind of login.
// Files are read again for each connection.
type Settings struct {
	// URL lists the servers, such as nats://a:4222,nats://b:4222 or tls://a:4222.
	//
	// Only these are dialed. A URL can include a login, as in nats://user:password@host. In that
	// login, write a comma as %2C and a percent sign as %25.
	URL URL `json:"url" required:"true" list:"true" doc:"The servers, such as nats://a:4222,nats://b:4222 or tls://a:4222. Only these are dialed."`
	// AutoCreate creates a stream for a subject that has none.
	//
	// For orders.paid, the stream has the subjects orders and orders.>. If another stream has some
	// of those, the new one gets only the subject in use.
	AutoCreate bool `json:"auto_create,omitempty" doc:"Creates a stream for a subject that has none."`
	// StreamReplicas is the number of replicas of a stream that AutoCreate creates. If it is unset,
	// the stream gets three where the servers and the account allow that, and otherwise one.
	StreamReplicas int `json:"stream_replicas,omitempty" min:"1" max:"5" doc:"The replicas of a stream that auto_create creates. Defaults to 3 where the servers and the account allow that, and otherwise 1."`
	// StreamMaxBytes limits the size of a stream that AutoCreate creates. At the limit the server
	// deletes the oldest messages, even if they are unread. Unlimited by default.
	StreamMaxBytes int64 `json:"stream_max_bytes,omitempty" min:"1" doc:"Limits the size of a stream that auto_create creates. At the limit the server deletes the oldest messages, even if they are unread. Unlimited by default."`
	// StreamMaxAge is how long a stream that AutoCreate creates keeps a message, even an unread
	// one. Unlimited by default.
	StreamMaxAge core.Duration `json:"stream_max_age,omitempty" min:"1s" doc:"How long a stream that auto_create creates keeps a message, even an unread one. Unlimited by default."`
	// MaxPayload is the largest published message in bytes, with its headers. It should equal the
	// server's max_payload.
	MaxPayload int64 `json:"max_payload,omitempty" default:"1048576" min:"1024" max:"67108864" doc:"The largest published message in bytes, with its headers. It should equal the server's max_payload."`

	// Domain is the JetStream domain that holds the streams, if it is not the server's own. It does
	// not affect publishes, which go to whichever stream stores their subject.
	Domain string `json:"domain,omitempty" doc:"The JetStream domain that holds the streams, if it is not the server's own."`
	// APIPrefix replaces $JS.API, for a JetStream API that is imported from another account. It
	// conflicts with Domain.
	APIPrefix string `json:"api_prefix,omitempty" doc:"Replaces $JS.API, for a JetStream API that is imported from another account."`
	// InboxPrefix replaces _INBOX in the subjects on which the server answers.
	InboxPrefix string `json:"inbox_prefix,omitempty" doc:"Replaces _INBOX in the subjects on which the server answers."`

	// Username is the user to log in as.
	Username string `json:"username,omitempty" doc:"The user to log in as."`
	// Password is the user's password.
	Password core.Secret `json:"password,omitempty" doc:"The user's password."`
	// PasswordFile is a file with the password.
	PasswordFile string `json:"password_file,omitempty" doc:"A file with the password."`
	// Token is a token to log in with.
	Token core.Secret `json:"token,omitempty" doc:"A token to log in with."`
	// TokenFile is a file with the token.
	TokenFile string `json:"token_file,omitempty" doc:"A file with the token."`
	// CredentialsFile is a .creds file with a user's JWT and seed.
	CredentialsFile string `json:"credentials_file,omitempty" doc:"A .creds file with a user's JWT and seed."`
	// NKeyFile is a file with a user's NKey seed, for a login without a JWT.
	NKeyFile string `json:"nkey_file,omitempty" doc:"A file with a user's NKey seed, for a login without a JWT."`

	credential.TLS
	// TLSFirst starts TLS before the server's greeting, for a server that has handshake_first.
	TLSFirst bool `json:"tls_first,omitempty" doc:"Starts TLS before the server's greeting, for a server that has handshake_first."`
}

// SubscribeOptions are the options of one subscription. Its name is a subject, which may have
// wildcards.
type SubscribeOptions struct {
	// Group names the durable consumer, which is created if it is missing. It is required unless
	// Temporary is set.
	Group string `json:"group,omitempty" doc:"The durable consumer, which is created if it is missing. Required unless temporary is set."`
	// Start is where a new consumer starts: beginning, end or an RFC 3339 time. The default is
	// beginning, or end with Temporary.
	Start string `json:"start,omitempty" doc:"Where a new consumer starts: beginning, end or an RFC 3339 time. Defaults to beginning, or end with temporary."`
	// AckWait is the time after which an unacked message is redelivered, 30s if unset. If it is
	// set, an existing consumer must have the same value.
	AckWait core.Duration `json:"ack_wait,omitempty" min:"100ms" max:"24h" doc:"The time after which an unacked message is redelivered, 30s if unset. If set, an existing consumer must have the same value."`
	// Stream names the stream to read. Set it if the subject does not identify one, as with a
	// mirror. Startup refuses a subject that the stream cannot match, unless it is a mirror whose
	// origin cannot be inspected.
	Stream string `json:"stream,omitempty" doc:"The stream to read. Set it if the subject does not identify one, as with a mirror."`
	// Temporary gives the subscription a private consumer, which is deleted at shutdown. After a
	// crash, that takes five minutes. Not allowed on work queues.
	Temporary bool `json:"temporary,omitempty" doc:"Creates a private consumer, which is deleted at shutdown, or five minutes after a crash. Not allowed on work queues."`
}
