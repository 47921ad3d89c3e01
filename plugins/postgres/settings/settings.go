// SPDX-License-Identifier: Apache-2.0

// Package settings holds the settings of the PostgreSQL transport and the options of its
// subscriptions.
package settings

import "github.com/longshore-go/longshore/core"

// Settings configures a PostgreSQL endpoint. Only URL is required.
type Settings struct {
	// URL is the connection string, as a postgres:// URL or in libpq's key=value form. It may list
	// several hosts, of which the transport uses the primary. Its connect_timeout, 3 seconds by default, applies to
	// each host. All hosts together have 30 seconds, which host.WithConnectLimit changes for the first connection.
	URL core.Secret `json:"url" required:"true" doc:"The connection string, such as postgres://app@db/shop. With several hosts, the primary is used."`
	// Schema is the schema of the queue, longshore_queue by default. Endpoints with different schemas
	// share no topics.
	Schema string `json:"schema,omitempty" default:"longshore_queue" doc:"The schema of the queue. Endpoints with different schemas share no topics."`
	// SkipMigration keeps the transport from creating or upgrading its schema.
	SkipMigration bool `json:"skip_migration,omitempty" doc:"Keeps the plugin from creating or upgrading the schema."`
	// MaxConnections limits the endpoint's connections, 4 by default. It opens one more to listen
	// for notifications.
	MaxConnections int `json:"max_connections,omitempty" default:"4" min:"1" max:"100" doc:"Limits the endpoint's connections. It opens one more to listen for notifications."`
	// PollInterval is the longest time between the queries for idle subscriptions, 250ms by default.
	// A delayed message, or one without a notification, can be that late.
	PollInterval core.Duration `json:"poll_interval,omitempty" default:"250ms" min:"10ms" max:"1m" doc:"The longest time between the queries for idle subscriptions. A delayed message, or one without a notification, can be that late."`
}

// SubscribeOptions are the options of one subscription. Its name is a topic.
type SubscribeOptions struct {
	// Group names the consumer group, which is created if it is missing. It is required unless
	// Temporary is set.
	Group string `json:"group,omitempty" doc:"The consumer group, which is created if it is missing. Required unless temporary is set."`
	// Lease is the time after which an unacked message is redelivered, 30s by default. The service
	// extends it while a handler runs.
	Lease core.Duration `json:"lease,omitempty" default:"30s" min:"1s" max:"24h" doc:"The time after which an unacked message is redelivered. The service extends it while a handler runs."`
	// Temporary gives the subscription a private group, which is removed at shutdown. After a
	// crash, that takes five minutes.
	Temporary bool `json:"temporary,omitempty" doc:"Creates a private consumer group, which is deleted at shutdown, or five minutes after a crash."`
}
