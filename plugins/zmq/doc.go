// SPDX-License-Identifier: Apache-2.0

// Package zmq is the ZeroMQ transport. Messages travel directly between peers over ZMTP
// 3.0, by default as three frames: name, headers and payload.
//
// An endpoint has one pattern (queue, fan-out or rpc) and either binds or connects. It
// receives if it has a subscription, and sends otherwise.
//
// # Design
//
// The plugin uses only the handshake of go-zeromq/zmq4. In v0.17.0, that library's PUSH socket sends
// each message to every peer, and a send without a peer reports success. Its reader also allocates any
// length that a peer announces. libzmq would require cgo.
//
// There is no PLAIN or CURVE authentication. go-zeromq/zmq4 lacks CURVE, and its PLAIN server accepts
// any password.
//
// An endpoint either reads or sends, so its socket type and any invalid destination are known at
// startup. It has at most one subscription, because PULL sockets cannot filter.
//
// # Structure
//
// A connected endpoint owns one socket, which is built from internal packages:
//
//   - peering listens, dials, reconnects and sends heartbeats.
//   - zmtp implements the handshake and the wire format.
//   - message converts between frames and messages.
//   - intake merges incoming messages into batches for the subscription.
//   - sending chooses the peers for an outgoing message.
//   - sendqueue queues and writes the messages for one peer.
//
// An incoming message passes through zmtp, intake and message to Receive. Publish picks
// a route: through sending and sendqueue to peers, or into intake's loopback queue if the
// message is for the endpoint's own subscription.
//
// # Wire format
//
// Peers must speak ZMTP 3.0 or 3.1. XPUB, XSUB and REQ peers work too, as do proxies.
//
// In the default framing, the name is UTF-8, and is "reply" for replies. The headers are UTF-8
// lines of the form "name: value", joined by LF. CRLF and blank lines are accepted. Two frames are
// read as a name and a payload.
//
// A message that does not fit the framing is undecodable. Its dead letter holds all the frames as a
// JSON array of base64 strings. In the default framing, a single frame is kept as it is.
//
// Headers keep their case, order and repeats. RustStream lowercases the names and keeps the last
// repeat. Invalid UTF-8 or a line without a colon makes a message undecodable. Publishing refuses
// headers with line breaks, surrounding spaces or a colon in the name. Dead letters encode those in
// x-longshore-headers.
//
// # Requests
//
// A responder must echo the header correlation-id, which defaults to req-<pid>-<16 hex digits>.
// Pending requests cannot share an id, and late replies are discarded. In framings without headers,
// a request starts with an id frame and an empty frame instead. A REP socket echoes these
// automatically, and a ROUTER must do so itself.
//
// A request that times out may still have been handled.
//
// On an incoming request, the plugin sets reply-to to "zmq-reply:" and the peer's identity in
// lowercase hex. A REQ peer's identity gets a random suffix per connection, so that it never
// receives an old reply. A second DEALER with the same identity is refused. If it replaced the
// first, the two would disconnect each other forever.
//
// A proxy's envelope is appended to reply-to, and repeated in the reply. It has up to 16 routing
// frames and ends with an empty one (RFC 28). A DEALER can omit the empty frame, except with
// multipart framing or a fixed identity behind a proxy. In the default framing, responders behind a
// proxy cannot be REP sockets.
//
// All these frames travel inside the message, so they survive retries, and the plugin keeps no
// state for a request.
//
// # Publishing
//
// A queue message is confirmed when the operating system has all its bytes. A fan-out message is
// confirmed when it is queued or dropped for each subscriber. A reply is confirmed when it is
// queued, and refused if the queue is full. If a DEALER with a fixed identity disconnects, later
// replies are kept in memory for it. They are counted as lost unless it reconnects within peer_wait.
//
// At shutdown, a queue or fan-out sender waits until its peers have read everything. Over TCP, it can
// only tell that the peer's kernel has the bytes.
//
// That wait lasts until the shutdown timeout, or 20 seconds without one. If messages are still
// unread, the service exits with status 5. The sender does not wait for a fan-out subscriber that has
// read nothing for 5 seconds.
//
// A bound queue or fan-out can publish to its own subscription. Its retry copies stay in the
// plugin, because on the socket they would deadlock behind new messages. They go ahead of those
// without starving them. A copy has the subscription's name, so a fan-out copy loses the part after
// the prefix.
//
// # Heartbeats
//
// Over TCP, heartbeats can lose messages in two ways when the receiver has a backlog.
//
// A sender's first ping can wait behind unread messages for so long that the sender times out and
// disconnects. The receiver logs "its heartbeat waited behind unread messages". Raise the sender's
// ZMQ_HEARTBEAT_TIMEOUT, or set heartbeat below it.
//
// If a sender has closed its socket, a ping or pong resets the connection and discards the buffered
// messages. The receiver logs "the connection ended mid-message". Keep the sender open until its
// messages are handled, or turn heartbeats off on both sides.
//
// # Limits
//
//   - A message can have a name of 64 KiB, 65,536 headers and 1,024 frames.
//   - An endpoint queues 262,144 copies or 512 MiB for its own subscription, and 65,536 other
//     messages or 64 MiB.
//   - An endpoint can have 1,024 pending requests.
//   - A subscriber can have 65,536 prefixes or 4 MiB of them.
//   - Incoming messages over 256 KiB share 128 MiB of buffers, plus one message. While those are
//     full, a peer that stalls mid-message for three seconds is disconnected.
//
// # Caveats
//
// There are no acks, so messages that a process has received and not handled are lost
// when it exits. Connections are neither encrypted nor authenticated.
//
// When one peer sends over 12,000 messages a second, each may wait 0.25 ms to be read together with
// others. This does not apply to rpc.
//
// Among RustStream's sockets, only SUB reconnects.
package zmq
