// SPDX-License-Identifier: Apache-2.0

// Package e2e tests a real host with real plugin processes.
//
// Tests of the engine use the memory transport. Its broker runs inside the test
// and can switch each capability on or off. Files that start with file, mqtt,
// pulsar, stdio or zmq test that transport. Tests that need an outside program
// have the integration build tag.
package e2e
