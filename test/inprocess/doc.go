// SPDX-License-Identifier: Apache-2.0

// Package inprocess tests the host with real transports linked into the test.
//
// These tests cannot sit beside the code that they check. go mod tidy follows the tests
// of every package that a program imports, so each service's go.sum would list the
// clients of all these transports.
package inprocess
