// SPDX-License-Identifier: Apache-2.0

// Package peering manages an endpoint's connections. It listens or dials, performs
// handshakes, reconnects and sends heartbeats. It does not interpret messages.
//
// A [Peering] owns the listener or the dial loops. Each connection that completes its
// handshake becomes a [Peer], with a frame reader and a send queue. One watcher
// goroutine checks all peers for timeouts.
//
// # Lifecycle
//
//  1. Start listens or begins to dial, without waiting for a peer.
//  2. Config.Serve runs once for each peer, on that peer's goroutine.
//  3. StopListening stops accepting and dialing. Connected peers stay.
//  4. Close drains the send queues for up to Config.Linger, closes all connections and
//     waits for every goroutine.
package peering
