// SPDX-License-Identifier: Apache-2.0

// Package mqtt is the MQTT 5 transport, built on github.com/eclipse/paho.golang.
//
// Acking a QoS 1 or 2 delivery sends PUBACK or PUBREC. MQTT has no nack: an unacked
// message is redelivered only when its session resumes. An endpoint that subscribes at QoS 1 or 2
// must therefore set client_id and session_expiry, or accept the loss with clean_start.
//
// # Design
//
// The plugin manages sessions itself, on top of paho.Client, so that it can ack each message
// separately. Storing QoS 2 state on disk would not make a handler's effects happen exactly once.
//
// A message is acked when its handler finishes, so a slow message blocks no others. MQTT requires
// acks in arrival order, but the tested brokers accept any order. If yours disconnects, set
// ordered_acks.
//
// An endpoint has one connection by default. A connection per subscription would need client IDs that
// the broker's access rules do not list.
//
// Slow handlers and bad headers never break the connection. The plugin drops excess QoS 0 messages so
// that it can still read pings and acks. It marks a message with an invalid header as undecodable,
// because a persistent session would redeliver it after every disconnect.
//
// # Header format
//
// The headers content-type, reply-to and correlation-id map to the content type, response topic and
// correlation data. They cannot repeat, and are delivered last. If empty, they are published as
// user properties. The types text/*, application/json and *+json set the UTF-8 flag if the payload
// is valid UTF-8.
//
// Other headers are user properties, and keep their order, case and repeats. RustStream lowercases
// the names and keeps the last repeat. mqtt-retained and mqtt-redelivered are "true" on deliveries
// with those flags, and are never published.
//
// Publishing refuses text with invalid UTF-8 or control characters. Dead letters encode such
// headers in x-longshore-headers. An incoming message with such text is undecodable.
//
// A message can have 64 MiB and 65,536 headers. A topic, header name or value can have 65,535
// bytes.
//
// # Subscriptions
//
// A message that matches two subscriptions reaches both handlers. This needs a broker that supports
// subscription identifiers. If yours does not, give one subscription its own connection option.
//
// As in RustStream, a subscription's identifier is its filter's 64-bit FNV-1a hash modulo
// 268,435,455, plus 1. If the broker sends one message for two subscriptions, it is acked when both
// have acked it. An endpoint cannot subscribe to the same name twice. A subscription ends
// permanently if the broker rejects its filter or lacks a feature that it needs.
//
// The journal records each filter before the plugin subscribes to it. Once the broker has granted all current
// filters, each connection unsubscribes the recorded ones that it does not read. A message that the broker
// receives between those steps can arrive twice. An endpoint without subscriptions unsubscribes nothing, and in
// a persistent session it acks only replies.
//
// If a message's expiry passes while it waits in the plugin, it is logged and acked without being
// handled.
//
// An endpoint queues 4 MiB of QoS 1 and 2 messages in memory. Further messages wait in unlinked
// files under TMPDIR, and use about 300 bytes of memory each. A connection's files take about twice
// the size of their waiting messages at most, plus 8 MiB. If they cannot be written, the plugin
// logs a warning and keeps the messages in memory. QoS 0 messages always wait in memory, up to
// qos0_queue_bytes for each connection.
//
// # Publishing
//
// A publish waits up to 20 seconds for a connection. A connection holds up to 16,384 unconfirmed
// publishes or 128 MiB, and resends them in order after a reconnect. A QoS 2 publish whose session
// was lost is not resent, and has an unknown outcome. The same applies if the broker no longer
// allows a message's QoS or retain flag. "Not authorized" and "quota exceeded" are transient
// errors.
//
// To publish faster, use PublishAsync or more workers, and raise Mosquitto's max_inflight_messages
// from its default of 20.
//
// If a message makes the broker disconnect, the plugin isolates it, fails it and sends the rest.
// That takes two disconnects if the broker gives a reason, and at least eight otherwise. Identical
// messages are then refused for one minute, or ten if they are retry copies. A connection that also
// drops while the message is held back clears the suspicion. If the broker refuses a message and
// then disconnects with the same reason code, as HiveMQ does, no other message is suspected.
//
// A retry copy keeps the original's properties, remaining expiry and QoS, except that QoS 0 becomes
// 1. It is never retained, and is not sent once it has expired. Dead letters do not inherit the
// expiry.
//
// Replies arrive at QoS 1 on longshore/replies/<client_id>, or under the broker's response prefix,
// and are matched by correlation-id. An endpoint can have 1,024 pending requests.
//
// A request fails at once if the broker reports that nobody subscribes to its topic. Otherwise it
// waits for a reply until its timeout.
//
// # Connections
//
// Startup fails at once on an error that waiting cannot fix, such as rejected credentials or an
// untrusted certificate. After the first connection, the plugin retries those too, with a backoff
// from 100 ms to 5 s. It detects an unreachable machine within 30 seconds, and a hung broker within
// twice the keep-alive time.
//
// If the broker reports that another client has taken over the session, the plugin does not
// reconnect until the service restarts. Reconnecting would evict the other client in turn.
// Mosquitto 2.0.11 does not report takeovers.
//
// To show whether a service is online, use a fixed client_id, and retain birth and will on one topic.
// Every connect publishes the birth. A crash, a lost connection or a shutdown triggers the will. Give
// each replica its own topic.
//
// # Caveats
//
// An unacked message holds a receive_maximum slot, and can stall HiveMQ entirely. QoS 2 state
// is in memory, so a crash can cause duplicates. QoS 0 messages are dropped when their queue is full.
//
// Mosquitto 2.0.11 sends a whole backlog at once, ignoring receive_maximum. The plugin buffers
// about 1 GiB of it under TMPDIR, and reconnects if that is not enough. Nothing is lost, but a
// service that publishes to the same broker can stall. If a paused subscription has about 64 MiB
// of that backlog, the connection's other subscriptions wait too. Mosquitto 2.0.20 does not have
// this problem.
//
// In Mosquitto 2.0.11, "max_queued_messages 0" removes the queue limit, but also disconnects
// clients whose publishes the ACL denies.
package mqtt
