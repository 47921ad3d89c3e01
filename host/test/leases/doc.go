// SPDX-License-Identifier: Apache-2.0

// Package leases has only tests. They run replicas through package driver, on a broker that leases
// its messages.
package leases
