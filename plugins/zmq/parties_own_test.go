// SPDX-License-Identifier: Apache-2.0

//go:build !integration

package zmq_test

// In the default tier the transport talks to itself.
type farParty = own

const farName = "longshore"
