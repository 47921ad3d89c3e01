// SPDX-License-Identifier: Apache-2.0

// Package leases contains only tests. They run several replicas of a service against a simulated broker
// that leases its messages. The transport is built with package driver.
package leases
