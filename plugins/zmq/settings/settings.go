// SPDX-License-Identifier: Apache-2.0

// Package settings holds the settings of the ZeroMQ transport.
package settings

import "github.com/longshore-go/longshore/core"

// The values of Pattern.
const (
	PatternQueue  = "queue"   // PUSH to PULL: each message goes to one receiver
	PatternFanOut = "fan-out" // PUB to SUB: each message goes to every matching subscriber
	PatternRPC    = "rpc"     // DEALER to ROUTER: a request and its reply
)

// The values of Framing.
const (
	FramingHeaders   = "headers"   // three frames: name, headers, payload
	FramingRaw       = "raw"       // one frame: the payload
	FramingTopic     = "topic"     // two frames: name, payload
	FramingMultipart = "multipart" // any number of frames, as a JSON array; use [][]byte as the message type
)

// AllTopics is the name of a fan-out subscription that receives every message.
const AllTopics = "*"

// SecurityNull is the value of Security: connections are neither authenticated
// nor encrypted.
const SecurityNull = "null"

// Settings are the ZeroMQ transport's settings. Pattern and one of Bind and
// Connect are required, everything else has a default.
//
// An address is tcp://host:port, where host is a name, an IPv4 address or an IPv6
// address in brackets, or ipc:///path/of/a/socket.
type Settings struct {
	// Pattern is PatternQueue, PatternFanOut or PatternRPC. Both ends must agree.
	Pattern string `json:"pattern" required:"true" enum:"queue,fan-out,rpc" doc:"The socket pattern: queue (PUSH, PULL), fan-out (PUB, SUB) or rpc (DEALER, ROUTER)."`
	// Bind is the address to listen on. Host * means all interfaces. Port 0 picks a free port,
	// which a restarted plugin reuses.
	//
	// Endpoint.Addresses returns the chosen port. An ipc path can have 107 bytes (103 on macOS),
	// and its directory must exist. A stale socket file is removed. Abstract sockets are not
	// supported.
	Bind string `json:"bind,omitempty" doc:"The address to listen on, such as tcp://*:5555 or ipc:///run/jobs.sock. Set this or connect. Port 0 picks a free port."`
	// Connect lists the addresses to connect and reconnect to. Queue messages and requests are sent
	// to them round-robin. Reconnects back off from 100 ms to 5 s, or to 800 ms over ipc.
	Connect []string `json:"connect,omitempty" max:"256" doc:"The addresses to connect to, such as tcp://broker:5555. Set this or bind."`
	// MaxMessage limits the bytes of payload and headers in a message. A larger
	// incoming message is undecodable, and a peer that exceeds the limit by 512 KiB is
	// disconnected. The default and maximum is 64 MiB.
	MaxMessage int64 `json:"max_message,omitempty" default:"67108864" min:"1" max:"67108864" doc:"Maximum bytes of payload and headers in a message. A larger incoming message is undecodable; 512 KiB more disconnects the peer."`
	// SendQueue limits the messages queued per peer. Default 1000.
	SendQueue int `json:"send_queue,omitempty" default:"1000" min:"1" max:"1000000" doc:"Maximum messages queued per peer."`
	// SendQueueBytes limits the bytes queued per peer. A single larger message is
	// still sent. Default 64 MiB.
	SendQueueBytes int64 `json:"send_queue_bytes,omitempty" default:"67108864" min:"1" doc:"Maximum bytes queued per peer."`
	// SendTotalBytes limits the bytes queued for all fan-out subscribers. At the limit,
	// the slowest subscriber's queued messages are dropped. An rpc responder then keeps no
	// more replies for disconnected requesters. Default 256 MiB.
	SendTotalBytes int64 `json:"send_total_bytes,omitempty" default:"268435456" min:"1" doc:"Maximum bytes queued for all fan-out subscribers. Beyond it, the slowest loses its queue."`
	// MaxPeers limits accepted connections, including those still in their handshake.
	// Default 1024.
	MaxPeers int `json:"max_peers,omitempty" default:"1024" min:"1" max:"65536" doc:"Maximum accepted connections."`
	// HandshakeTimeout limits a peer's handshake. Default 10 s.
	HandshakeTimeout core.Duration `json:"handshake_timeout,omitempty" default:"10s" min:"1ms" doc:"Timeout for a peer's handshake."`
	// PeerWait is how long a message waits for a peer when none is connected. It
	// applies to queue messages, requests, and fan-out messages on an endpoint that
	// connects. Default 5 s. The maximum is 10 s, which is how long the host waits for
	// receipts at shutdown.
	PeerWait core.Duration `json:"peer_wait,omitempty" default:"5s" min:"1ms" max:"10s" doc:"How long a publish waits for a peer when none is connected. An rpc responder waits as long for a requester to reconnect before it drops its replies, from startup or from the disconnect of a DEALER with a fixed identity."`
	// Linger is how long shutdown waits for peers to disconnect, and to send replies and messages
	// that have no peer yet. Default 1 s. A receiver waits that long for a silent sender, and at least 200 ms.
	//
	// A queue or fan-out sender first waits for its peers to read, until the shutdown timeout. It
	// gives up on a fan-out subscriber that reads nothing for 5 s, or for Linger if that is longer.
	Linger core.Duration `json:"linger,omitempty" default:"1s" min:"1ms" doc:"How long shutdown waits for peers to disconnect. A queue or fan-out sender first waits for them to read, until the shutdown timeout."`
	// Heartbeat is the ping interval. A peer that is silent for three intervals is disconnected,
	// unless it may still have messages to read. The default, 0, sends no pings. Peers' pings are
	// always answered.
	//
	// On Linux, a peer with unread messages is disconnected too if TCP acknowledgements stop for
	// three intervals and at least 5 s.
	//
	// Pings are off by default because one would reset a sender that has closed its socket, and
	// lose its buffered messages. A receiver cannot tell that sender from one that is waiting for a
	// pong.
	Heartbeat core.Duration `json:"heartbeat,omitempty" default:"0s" min:"0s" max:"10m" doc:"The ping interval; 0 disables pings."`
	// Security is the ZMTP security mechanism. Only SecurityNull is supported.
	Security string `json:"security,omitempty" default:"null" doc:"The security mechanism. Only null (none) is supported."`
	// Framing says how messages map to frames, in both directions. Only the default,
	// FramingHeaders, carries headers to and from peers.
	//
	// With the others, retry copies cannot be sent to peers. A fan-out prefix always matches the
	// first frame, even if that is the payload. Raw and multipart messages take the subscription's
	// name. With multipart, MaxMessage limits the JSON.
	Framing string `json:"framing,omitempty" default:"headers" enum:"headers,raw,topic,multipart" doc:"The frames of a message: headers (name, headers, payload), raw (payload), topic (topic, payload) or multipart (any frames, as a JSON array of base64 strings)."`
}
