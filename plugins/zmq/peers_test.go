// SPDX-License-Identifier: Apache-2.0

package zmq_test

import "testing"

// peerFactory opens test peers: libzmq sockets, or endpoints of this transport.
type peerFactory interface {
	// open opens a PUSH, PULL, PUB, SUB, DEALER or ROUTER peer that binds or connects.
	open(t *testing.T, kind string, w peerOptions) testPeer
}

// peerOptions configures how a test peer connects.
type peerOptions struct {
	bind    string
	connect []string
	prefix  string
}

// testPeer is the remote end of a connection. It formats messages as "name payload
// header=value ...".
type testPeer interface {
	address() string
	// put sends a message. A DEALER sends a request, and a ROUTER replies to its last
	// request. A PUB first waits for a subscriber.
	put(name, payload string, headers ...string)
	got(n int) []string // waits for n further messages
	rest() []string     // returns the remaining messages, once no more arrive
	awaitDisconnect()   // waits until a connecting peer has noticed a disconnect
	close()
}

func TestServiceWithLongshorePeers(t *testing.T) { testWithPeers(t, nativeFactory{}) }

// testWithPeers runs the tests that the integration tier repeats against libzmq.
func testWithPeers(t *testing.T, p peerFactory) {
	t.Parallel()
	for name, f := range map[string]func(*testing.T, peerFactory){
		"SubscriptionReconnects":                      testSubscriptionReconnects,
		"PublisherReconnects":                         testPublisherReconnects,
		"RequesterReconnects":                         testRequesterReconnects,
		"RetriesReturnToBoundQueueUntilDeadLettered":  testRetriesReturnToBoundQueueUntilDeadLettered,
		"RetryCountFromPeerCountsTowardsAttemptLimit": testRetryCountFromPeerCountsTowardsAttemptLimit,
		"FanOutRetryReturnsUnderTheSubscriptionName":  testFanOutRetryReturnsUnderTheSubscriptionName,
		"RetryGoesToAnotherEndpoint":                  testRetryGoesToAnotherEndpoint,
		"ReplyToDisconnectedRequesterIsLogged":        testReplyToDisconnectedRequesterIsLogged,
		"CrashLosesMessagesInFlightAndFreesThePort":   testCrashLosesMessagesInFlightAndFreesThePort,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f(t, p)
		})
	}
}
