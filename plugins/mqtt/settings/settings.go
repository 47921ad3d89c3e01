// SPDX-License-Identifier: Apache-2.0

// Package settings defines the MQTT transport's settings and options.
package settings

import "github.com/longshore-go/longshore/core"

// Settings configures an endpoint. URL is required. An endpoint with a QoS 1 or 2 subscription also needs
// ClientID and SessionExpiry, unless CleanStart is true. A field whose default is not its zero value is a
// pointer if zero is also valid, as in new(false).
type Settings struct {
	// URL is the broker's address, or several separated by commas for failover. The schemes are
	// mqtt (or tcp), mqtts (or ssl, tls), ws and wss. The first address may include a
	// percent-encoded user:password@, which applies to all.
	//
	// The default ports are 1883, 8883, 80 and 443, and the default WebSocket path is /mqtt. Either
	// all addresses or none must use TLS. Queries are not supported.
	URL URL `json:"url" required:"true" doc:"Broker URL, such as mqtt://broker:1883, mqtts://broker or wss://broker/mqtt. Separate several with commas."`
	// ClientID names the session. It must be unique at the broker, and the same after a restart. An
	// endpoint that needs no persistent session gets a random one by default.
	ClientID string `json:"client_id" doc:"Session name: unique at the broker, and the same after a restart. Required to subscribe at QoS 1 or 2, unless clean_start is true. Otherwise random by default."`
	// Username is the user name, if URL has none.
	Username string `json:"username,omitempty" doc:"User name, if not in url."`
	// Password is the password, if URL has none.
	Password core.Secret `json:"password,omitempty" doc:"Password, if not in url."`
	// KeepAlive is the idle time before a ping, in whole seconds. Zero disables pings. The
	// broker can override it. Default 60s.
	KeepAlive *core.Duration `json:"keep_alive,omitempty" default:"60s" doc:"Idle time before a ping, in whole seconds; 0s disables pings."`
	// CleanStart discards the broker's session at each startup. That loses unacked messages, and those
	// sent while the service was down. The default is false if ClientID and SessionExpiry are both
	// set, and true otherwise.
	CleanStart *bool `json:"clean_start,omitempty" doc:"Discard the session and its messages at each startup. Defaults to false if client_id and session_expiry are both set, and to true otherwise."`
	// SessionExpiry is how long the broker keeps a disconnected session, in whole seconds.
	SessionExpiry core.Duration `json:"session_expiry,omitempty" default:"0s" min:"0s" doc:"How long the broker keeps a disconnected session, in whole seconds. Required to subscribe at QoS 1 or 2, unless clean_start is true."`
	// MaxPacketSize limits packets in both directions. The broker silently drops larger
	// incoming messages. Default 65 MiB.
	MaxPacketSize int64 `json:"max_packet_size,omitempty" default:"68157440" min:"1024" max:"68157440" doc:"Packet limit in bytes. The broker silently drops larger incoming messages."`
	// ReceiveMaximum limits the unacked QoS 1 and 2 messages per connection. Default 1000.
	//
	// A lower value spreads a group's work more evenly. Once an endpoint has queued 4 MiB,
	// further messages wait in files under TMPDIR, or in memory if that fails. Never set it above the
	// broker's queue limit, or the broker can drop packets when the session resumes.
	ReceiveMaximum int `json:"receive_maximum,omitempty" default:"1000" min:"1" max:"65535" doc:"Limit on unacked QoS 1 and 2 messages per connection. Never set it above the broker's queue limit."`
	// PublishWindow limits the unconfirmed QoS 1 and 2 publishes per connection. The
	// broker can lower it. Default 1024.
	PublishWindow int `json:"publish_window,omitempty" default:"1024" min:"1" max:"65279" doc:"Limit on unconfirmed QoS 1 and 2 publishes per connection."`
	// QoS0Queue limits the QoS 0 messages buffered per connection. Further messages are
	// dropped and logged. Default 65536.
	QoS0Queue int `json:"qos0_queue,omitempty" default:"65536" min:"1" max:"16777216" doc:"QoS 0 messages buffered per connection; further ones are dropped."`
	// QoS0QueueBytes limits the size of that buffer. Default 64 MiB.
	QoS0QueueBytes int64 `json:"qos0_queue_bytes,omitempty" default:"67108864" min:"1024" doc:"Size of the QoS 0 buffer in bytes."`
	// ConnectTimeout limits a connection attempt. Several URLs share it equally. Default
	// 30s.
	ConnectTimeout core.Duration `json:"connect_timeout,omitempty" default:"30s" min:"100ms" max:"10m" doc:"Timeout for a connection attempt, shared equally among the URLs."`
	// Will is the last-will message.
	Will *Will `json:"will,omitempty" doc:"Message that the broker publishes after a crash or lost connection. If it has the topic of birth, a shutdown triggers it too."`
	// TLSCA is a PEM file of trusted authorities. The default is the system's roots. It is read at
	// each connect, as TLSCert and TLSKey are. The system's roots are read only once.
	TLSCA string `json:"tls_ca,omitempty" doc:"PEM file of trusted authorities; defaults to the system's roots."`
	// TLSCert is a PEM file with the client certificate.
	TLSCert string `json:"tls_cert,omitempty" doc:"PEM file with the client certificate."`
	// TLSKey is a PEM file with the certificate's key.
	TLSKey string `json:"tls_key,omitempty" doc:"PEM file with the client key."`
	// TLSServerName is the name expected in the broker's certificate. The default is the
	// host in URL.
	TLSServerName string `json:"tls_server_name,omitempty" doc:"Name expected in the broker's certificate; defaults to the host in url."`
	// TLSALPN lists the ALPN protocols to offer, separated by commas.
	TLSALPN string `json:"tls_alpn,omitempty" doc:"ALPN protocols to offer, separated by commas."`

	// PasswordFile names a file that holds the password. It is read at each connect.
	PasswordFile string `json:"password_file,omitempty" doc:"File that holds the password; read at each connect."`
	// OrderedAcks sends acks in arrival order, for brokers that require it. Acks are then
	// cumulative: with host.Lossy, a failed message without a retry policy is acked and lost. A crash
	// also redelivers the messages whose acks were waiting for earlier ones.
	OrderedAcks bool `json:"ordered_acks,omitempty" doc:"Send acks in arrival order, for brokers that require it."`
	// LowLatency reads each message as soon as it arrives, which uses more CPU. By default, a busy
	// connection pauses for up to 1 ms between reads. Only plain TCP connections pause, above 3,000
	// messages a second, and only if they neither publish nor receive QoS 0.
	LowLatency bool `json:"low_latency,omitempty" doc:"Read each message at once, which uses more CPU. By default a busy connection pauses for up to 1 ms between reads."`
	// Birth is the counterpart of Will.
	Birth *Birth `json:"birth,omitempty" doc:"Message to publish after every connect, for example to replace a retained will."`
}

// Birth is a message that the endpoint publishes after every connect, ahead of any waiting
// messages. It uses QoS 1. If the broker refuses it, the plugin logs a warning.
type Birth struct {
	Topic   string `json:"topic" required:"true" doc:"Topic of the birth message."` // required
	Payload string `json:"payload,omitempty" doc:"Payload, as a string."`           // at most 65,535 bytes
	// Retain makes it the topic's retained message.
	Retain bool `json:"retain,omitempty" doc:"Retain the message."`
	// ContentType describes the payload.
	ContentType string `json:"content_type,omitempty" doc:"Content type, such as application/json."`
}

// Will is a message that the broker publishes if the client disappears without a
// graceful shutdown. If it has the topic of [Birth], a graceful shutdown triggers it too,
// after the last publish. Delay applies in both cases.
type Will struct {
	Topic   string `json:"topic" required:"true" doc:"Topic of the will."`                                 // required
	Payload string `json:"payload,omitempty" doc:"Payload, as a string."`                                  // at most 65,535 bytes
	QoS     *int   `json:"qos,omitempty" default:"1" min:"0" max:"2" doc:"Quality of service: 0, 1 or 2."` // default 1
	// Retain makes it the topic's retained message.
	Retain bool `json:"retain,omitempty" doc:"Retain the message."`
	// ContentType describes the payload.
	ContentType string `json:"content_type,omitempty" doc:"Content type, such as application/json."`
	// Delay is how long the broker waits for a reconnect, in whole seconds, up to
	// SessionExpiry.
	Delay core.Duration `json:"delay,omitempty" default:"0s" min:"0s" doc:"How long the broker waits for a reconnect, up to session_expiry."`
	// Expiry is the message's lifetime in whole seconds. Zero is unlimited.
	Expiry core.Duration `json:"expiry,omitempty" default:"0s" min:"0s" doc:"Message lifetime; 0s is unlimited."`
}

// Values of [SubscribeOptions.RetainHandling].
const (
	RetainHandlingAlways = "always" // at every subscribe
	RetainHandlingNew    = "new"    // if the subscription is new to the session
	RetainHandlingNever  = "never"
)

// SubscribeOptions configures a subscription.
type SubscribeOptions struct {
	// QoS is the highest quality of service for deliveries. The broker may grant less.
	// Default 1.
	QoS *int `json:"qos,omitempty" default:"1" min:"0" max:"2" doc:"Maximum quality of service: 0, 1 or 2."`
	// Filter allows the wildcards + and # in the subscription's name. To return retry copies to
	// their original topics, use host.RetryToFunc or retry_to.keep_name.
	Filter bool `json:"filter,omitempty" doc:"Allow the wildcards + and # in the name."`
	// Group names a shared subscription. Each message goes to one member.
	Group string `json:"group,omitempty" min:"1" doc:"Shared subscription group: each message goes to one member."`
	// RetainHandling says when the broker sends retained messages. MQTT sends none to
	// groups, but Mosquitto 2.0.11 does. Default [RetainHandlingNew], so a resumed session gets none.
	RetainHandling string `json:"retain_handling,omitempty" default:"new" enum:"always,new,never" doc:"When to receive retained messages: always, never, or if the subscription is new to the session."`
	// NoLocal skips this connection's own publishes. Not allowed with a group.
	NoLocal bool `json:"no_local,omitempty" doc:"Skip this connection's own publishes. Not allowed with a group."`
	// RetainAsPublished preserves the publisher's retain flag.
	RetainAsPublished bool `json:"retain_as_published,omitempty" doc:"Preserve the publisher's retain flag."`
	// Connection names a separate connection, with its own receive maximum and the client
	// id "<client_id>-<connection>". Subscriptions with the same value share it.
	Connection string `json:"connection,omitempty" min:"1" max:"64" doc:"Name of a separate connection to use."`
	// LeaveGroup unsubscribes from Group at shutdown, so that the broker stops assigning
	// messages to this member's persistent session.
	LeaveGroup bool `json:"leave_group,omitempty" doc:"Unsubscribe from the group at shutdown."`
}

// PublishOptions configures one message.
type PublishOptions struct {
	// QoS is the quality of service. The broker confirms 1 and 2, while 0 is confirmed by
	// the socket write. Default 1.
	QoS *int `json:"qos,omitempty" default:"1" min:"0" max:"2" doc:"Quality of service: 0, 1 or 2."`
	// Retain makes it the topic's retained message. An empty payload clears that message.
	Retain bool `json:"retain,omitempty" doc:"Retain the message. An empty payload clears the retained message."`
	// Expiry is the message's lifetime in whole seconds. Zero is unlimited.
	Expiry core.Duration `json:"expiry,omitempty" default:"0s" min:"0s" doc:"Message lifetime; 0s is unlimited."`
	// ContentType overrides the content-type header.
	ContentType string `json:"content_type,omitempty" doc:"Overrides the content-type header."`
	// AsReceived makes a forward keep the retain flag and the expiry of the MQTT message that it
	// forwards. Set [SubscribeOptions.RetainAsPublished] too, or the broker clears the flag of live
	// messages. Retain still retains every message, and Expiry can only shorten the lifetime.
	//
	// The lifetime counts from the original's arrival, by the system clock. A forward that outlives
	// it is logged, counted as lost and confirmed without being sent.
	AsReceived bool `json:"as_received,omitempty" doc:"Keep a forwarded message's retain flag and remaining expiry. Subscribe with retain_as_published too."`
}
