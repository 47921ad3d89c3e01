// SPDX-License-Identifier: Apache-2.0

// Package settings holds the settings of the Pulsar transport and the options of
// its subscriptions and messages.
package settings

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// Settings configures a Pulsar endpoint. Only URL is required; the field tags give the
// defaults. Pointer fields distinguish unset from zero, as in new(false).
type Settings struct {
	// URL is the cluster address, such as pulsar://a:6650,b:6650 or pulsar+ssl://broker:6651. Those
	// are the default ports. TLS needs version 1.2 or later. The URL cannot include credentials.
	URL URL `json:"url" required:"true" doc:"The cluster address, such as pulsar://a:6650,b:6650 or pulsar+ssl://broker:6651."`
	// AdminURL is the address of the admin API, such as http://broker:8080. It supplies backlogs,
	// schemas and parts of the destination check. Requests use the endpoint's credentials and TLS
	// settings, and change nothing.
	AdminURL URL `json:"admin_url,omitempty" doc:"The address of the admin API, such as http://broker:8080. It supplies backlogs, schemas and parts of the destination check."`
	// Token is a JWT for authentication. It is sent unencrypted over pulsar://.
	Token core.Secret `json:"token,omitempty" doc:"A JWT for authentication. It is sent unencrypted over pulsar://."`
	// TokenFile is a file with the token, reread for each connection and broker challenge.
	TokenFile string `json:"token_file,omitempty" doc:"A file with the token, reread for each connection and broker challenge."`
	// TLSCA is a PEM file of trusted authorities, instead of the system's.
	TLSCA string `json:"tls_ca,omitempty" doc:"A PEM file of trusted authorities, instead of the system's."`
	// TLSCert is a PEM client certificate file. It authenticates the client if nothing else does.
	TLSCert string `json:"tls_cert,omitempty" doc:"A PEM client certificate file. It authenticates the client if nothing else does."`
	// TLSKey is the PEM key file for the client certificate.
	TLSKey string `json:"tls_key,omitempty" doc:"The PEM key file for the client certificate."`
	// TLSVerifyHostname checks the host name in the broker's certificate.
	TLSVerifyHostname *bool `json:"tls_verify_hostname,omitempty" default:"true" doc:"Checks the host name in the broker's certificate."`
	// DefaultSubscription is the default for the subscription option.
	DefaultSubscription string `json:"default_subscription,omitempty" min:"1" doc:"The default for the subscription option."`
	// ConnectTimeout is the total time allowed for connecting at startup.
	ConnectTimeout core.Duration `json:"connect_timeout,omitempty" default:"60s" min:"100ms" max:"1h" doc:"The total time allowed for connecting at startup."`
	// OperationTimeout is the timeout for one request to a broker or an OAuth2 issuer. It also
	// detects an ack that the broker ignores.
	OperationTimeout core.Duration `json:"operation_timeout,omitempty" default:"30s" min:"100ms" max:"10m" doc:"The timeout for one request to a broker or an OAuth2 issuer."`
	// OperationRetries is the number of attempts to subscribe at startup. Unlimited if unset. The
	// host repeats them until its own connect timeout.
	OperationRetries *int `json:"operation_retries,omitempty" min:"1" doc:"The number of attempts to subscribe at startup. Unlimited if unset."`
	// OperationRetryDelay is the delay between attempts to subscribe at startup.
	OperationRetryDelay core.Duration `json:"operation_retry_delay,omitempty" default:"5s" min:"10ms" max:"10m" doc:"The delay between attempts to subscribe at startup."`
	// MaxMessageSize is the largest published message in bytes. Without chunking, the broker's
	// limit also applies. 512 bytes are reserved for metadata.
	MaxMessageSize int64 `json:"max_message_size,omitempty" default:"5242880" min:"1024" max:"67108864" doc:"The largest published message in bytes. Without chunking, the broker's limit also applies. 512 bytes are reserved for metadata."`
	// PublishTimeout is the timeout for a publish to be confirmed. It restarts while earlier publishes
	// to the topic are being confirmed. If a sent message times out, all of its topic's unconfirmed
	// publishes have an unknown outcome.
	PublishTimeout core.Duration `json:"publish_timeout,omitempty" default:"30s" min:"100ms" max:"10m" doc:"The timeout for a publish to be confirmed."`
	// PublishWindow is the maximum number of unconfirmed publishes per partition. A full or
	// unavailable partition can delay the topic's other partitions.
	PublishWindow int `json:"publish_window,omitempty" default:"1024" min:"1" max:"65536" doc:"The maximum number of unconfirmed publishes per partition."`
	// MaxProducers is the maximum number of topics kept open for publishing. The longest idle one
	// is closed first.
	MaxProducers int `json:"max_producers,omitempty" default:"256" min:"1" max:"65536" doc:"The maximum number of topics kept open for publishing. The longest idle one is closed first."`
	// ProducerName is the name used for deduplication. Each process needs its own.
	ProducerName string `json:"producer_name,omitempty" min:"1" max:"200" doc:"The name used for deduplication. Each process needs its own."`
	// Compression is the codec for published messages.
	Compression string `json:"compression,omitempty" default:"none" enum:"none,lz4,zlib,zstd" doc:"The codec for published messages."`
	// Batching publishes messages in batches, which the broker redelivers and counts as a whole.
	Batching bool `json:"batching,omitempty" doc:"Publishes messages in batches, which the broker redelivers and counts as a whole."`
	// BatchDelay is the time to collect a batch, 1ms if unset. Needs batching.
	BatchDelay core.Duration `json:"batch_delay,omitempty" min:"1ms" max:"1m" doc:"The time to collect a batch, 1ms if unset. Needs batching."`
	// BatchMessages is the maximum number of messages in a batch, 1000 if unset. Needs batching.
	BatchMessages int `json:"batch_messages,omitempty" min:"1" max:"100000" doc:"The maximum number of messages in a batch, 1000 if unset. Needs batching."`
	// DiscoveryInterval is the time between checks for new topics and partitions. Each check makes
	// one request per topic.
	DiscoveryInterval core.Duration `json:"discovery_interval,omitempty" default:"30s" min:"1s" max:"1h" doc:"The time between checks for new topics and partitions. Each check makes one request per topic."`
	// DeadLetterSubscription is the subscription created on dead-letter topics so that they keep
	// messages. Empty disables it.
	DeadLetterSubscription *string `json:"dead_letter_subscription,omitempty" default:"longshore-dead-letters" doc:"The subscription created on dead-letter topics so that they keep messages. Empty disables it."`
	// Connections is the number of connections per broker.
	Connections int `json:"connections,omitempty" default:"1" min:"1" max:"64" doc:"The number of connections per broker."`
	// ListenerName selects one of the broker's advertised listeners.
	ListenerName string `json:"listener_name,omitempty" min:"1" doc:"Selects one of the broker's advertised listeners."`

	// Username is the user for basic authentication.
	Username string `json:"username,omitempty" doc:"The user for basic authentication."`
	// Password is the password for basic authentication.
	Password core.Secret `json:"password,omitempty" doc:"The password for basic authentication."`
	// OAuth2 authenticates with OAuth2 client credentials. Tokens are renewed when they expire or
	// are rejected, or when the key file changes.
	OAuth2 *OAuth2 `json:"oauth2,omitempty" doc:"Authenticates with OAuth2 client credentials."`
	// Chunking splits messages that exceed the broker's size limit. Cannot be combined with
	// batching.
	Chunking bool `json:"chunking,omitempty" doc:"Splits messages that exceed the broker's size limit. Cannot be combined with batching."`
	// KeyHashing selects how keys map to partitions. Both Java hashes ignore the ordering key.
	// Messages without a key go round-robin.
	KeyHashing string `json:"key_hashing,omitempty" default:"go" enum:"go,java,murmur3" doc:"Selects how keys map to partitions. java is the Java client's default, and murmur3 is its Murmur3_32Hash."`

	_ struct{} `unsupported:"encryption" fix:"use TLS, or encrypt payloads in your application"`
	_ struct{} `unsupported:"schema" fix:"use the publish option schema; received payloads are not decoded"`
}

// The values of Compression.
const (
	CompressionNone = "none"
	CompressionLZ4  = "lz4"
	CompressionZLib = "zlib"
	CompressionZSTD = "zstd"
)

// The values of SubscribeOptions.Type.
const (
	TypeShared    = "shared"     // each message goes to one consumer; the broker counts deliveries
	TypeExclusive = "exclusive"  // a single consumer gets all messages, in order
	TypeFailover  = "failover"   // each partition has one active consumer, which gets its messages in order
	TypeKeyShared = "key_shared" // each key goes to one consumer, in order; the broker counts deliveries
)

// The values of SubscribeOptions.InitialPosition.
const (
	PositionLatest   = "latest"
	PositionEarliest = "earliest"
)

// SubscribeOptions are the options of one subscription. The subscription's name is a topic, or a
// pattern if Pattern is set.
type SubscribeOptions struct {
	// Subscription is the subscription name. Consumers with the same name share the messages.
	Subscription string `json:"subscription,omitempty" min:"1" doc:"The subscription name. Consumers with the same name share the messages."`
	// Type selects how consumers share the messages. With key_shared, a new consumer takes over
	// keys once their pending messages are finished.
	Type string `json:"type,omitempty" default:"shared" enum:"shared,exclusive,failover,key_shared" doc:"Selects how consumers share the messages."`
	// Pattern treats the name as tenant/namespace/ followed by an RE2 expression for whole topic
	// names.
	//
	// The pattern must not match the subscription's dead-letter topic. Topics named like
	// x-partition-y are skipped with a warning. Message.Name returns the full topic name.
	Pattern bool `json:"pattern,omitempty" doc:"Treats the name as tenant/namespace/ followed by an RE2 expression for whole topic names."`
	// Topics lists additional topics to read.
	Topics []string `json:"topics,omitempty" min:"1" max:"1024" doc:"Lists additional topics to read."`
	// AckTimeout is the time after which an unacked message is redelivered. Unlimited if unset.
	//
	// A timeout counts as an attempt. A late ack is accepted, but does not stop a redelivery that
	// is in flight. Without local retries, startup refuses a backoff that reaches the timeout, and
	// a longer RetryAfter is cut short.
	AckTimeout core.Duration `json:"ack_timeout,omitempty" min:"100ms" max:"24h" doc:"The time after which an unacked message is redelivered. Unlimited if unset."`
	// InitialPosition is where a new subscription starts. The default is earliest, or latest if the
	// subscription is temporary or the topic is non-persistent.
	//
	// With latest, a pattern also skips the messages of topics that appeared while the service was down.
	InitialPosition string `json:"initial_position,omitempty" enum:"latest,earliest" doc:"Where a new subscription starts. The default is earliest, or latest if temporary or non-persistent."`
	// ReceiverQueue is the maximum number of messages prefetched per partition.
	//
	// On a shared subscription, a slow consumer with a backlog shrinks its queue to 100 ms of work
	// until it speeds up. Each change resubscribes, so it waits until no message is running or in a
	// backoff.
	ReceiverQueue int `json:"receiver_queue,omitempty" default:"1000" min:"1" max:"100000" doc:"The maximum number of messages prefetched per partition."`
	// ReceiverBytes is the target for bytes prefetched across all partitions. The queue shrinks at
	// four times this size. Shrinking redelivers the in-flight messages. Each partition prefetches
	// at least one message or batch.
	ReceiverBytes int64 `json:"receiver_bytes,omitempty" default:"33554432" min:"65536" max:"1073741824" doc:"The target for bytes prefetched across all partitions. The queue shrinks at four times this size."`
	// ConsumerName is the name that the broker shows, and sorts failover consumers by. Generated
	// if unset.
	ConsumerName string `json:"consumer_name,omitempty" min:"1" doc:"The name that the broker shows, and sorts failover consumers by. Generated if unset."`

	// ReadCompacted reads the topic's compacted view. Needs the type exclusive or failover. A
	// batched message without key, payload or properties is skipped as compacted.
	ReadCompacted bool `json:"read_compacted,omitempty" doc:"Reads the topic's compacted view. Needs the type exclusive or failover."`
	// Temporary makes the subscription non-durable: the broker deletes it, with its backlog, when
	// its last consumer disconnects. It then restarts at InitialPosition. It ignores ReceiverBytes,
	// and allows no seek or AckTimeout.
	Temporary bool `json:"temporary,omitempty" doc:"Makes the subscription non-durable: the broker deletes it, with its backlog, when its last consumer disconnects."`

	_ struct{} `unsupported:"chunking" fix:"remove it: chunks are joined automatically"`
	_ struct{} `unsupported:"encryption" fix:"use TLS, or encrypt payloads in your application"`
	_ struct{} `unsupported:"schema" fix:"use the publish option schema; received payloads are not decoded"`
}

// PublishOptions are the options of one message.
type PublishOptions struct {
	// Key selects the partition and the key_shared consumer. Overrides the partition-key header.
	Key string `json:"key,omitempty" doc:"Selects the partition and the key_shared consumer. Overrides the partition-key header."`
	// OrderingKey replaces the key when selecting the key_shared consumer. Such messages are not
	// batched.
	OrderingKey string `json:"ordering_key,omitempty" doc:"Replaces the key when selecting the key_shared consumer. Such messages are not batched."`
	// EventTime is the application's timestamp, such as 2026-01-02T15:04:05Z.
	EventTime time.Time `json:"event_time,omitzero" doc:"The application's timestamp, such as 2026-01-02T15:04:05Z."`
	// SequenceID is an increasing number for deduplication. Needs producer_name. A duplicate is
	// confirmed without a position.
	SequenceID *int64 `json:"sequence_id,omitempty" min:"0" doc:"An increasing number for deduplication. Needs producer_name."`
	// DeliverAfter delays delivery to shared and key_shared subscriptions. The maximum is 365 days.
	// Delivery can be early by the broker's delayedDeliveryTickTimeMillis, one second by default.
	DeliverAfter core.Duration `json:"deliver_after,omitempty" default:"0s" min:"0s" doc:"Delays delivery to shared and key_shared subscriptions. At most 365 days."`

	// Schema is the schema to publish under.
	Schema *Schema `json:"schema,omitempty" doc:"The schema to publish under."`

	_ struct{} `unsupported:"chunking" fix:"set chunking in the endpoint's settings"`
}

// OAuth2 configures the client credentials flow. Set ClientID and ClientSecret, or KeyFile.
type OAuth2 struct {
	// IssuerURL is the authorization server, which must support OpenID discovery. Its certificate
	// is verified against the system's roots.
	IssuerURL URL `json:"issuer_url" required:"true" doc:"The authorization server, which must support OpenID discovery."`
	// ClientID is the client's identifier.
	ClientID string `json:"client_id,omitempty" doc:"The client's identifier."`
	// ClientSecret is the client's secret.
	ClientSecret core.Secret `json:"client_secret,omitempty" doc:"The client's secret."`
	// KeyFile is a JSON file with client_id and client_secret.
	KeyFile string `json:"key_file,omitempty" doc:"A JSON file with client_id and client_secret."`
	// Audience identifies the cluster to the issuer.
	Audience string `json:"audience,omitempty" doc:"Identifies the cluster to the issuer."`
	// Scope lists the requested scopes, separated by spaces.
	Scope string `json:"scope,omitempty" doc:"Lists the requested scopes, separated by spaces."`
}

// The values of Settings.KeyHashing.
const (
	HashingGo      = "go"      // the default of pulsar-client-go
	HashingJava    = "java"    // JavaStringHash, the default of the Java client
	HashingMurmur3 = "murmur3" // Murmur3_32Hash in the Java client
)

// Schema is the schema that a producer declares. Set Definition or File. Payloads
// must already be encoded; they are not validated.
type Schema struct {
	// Type is one of the Schema constants.
	Type string `json:"type" required:"true" enum:"json,avro,protobuf,protobuf_native" doc:"The schema type."`
	// Definition is the schema as Pulsar's registry stores it: Avro JSON, except for
	// protobuf_native.
	Definition string `json:"definition,omitempty" doc:"The schema as Pulsar's registry stores it: Avro JSON, except for protobuf_native."`
	// File is a file with the definition.
	File string `json:"file,omitempty" doc:"A file with the definition."`
}

// The values of Schema.Type.
const (
	SchemaJSON           = "json"
	SchemaAvro           = "avro"
	SchemaProtobuf       = "protobuf"
	SchemaProtobufNative = "protobuf_native"
)
