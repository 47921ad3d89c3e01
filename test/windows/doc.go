// SPDX-License-Identifier: Apache-2.0

// Package windows tests longshore's Windows programs under Wine, against brokers that run on Linux.
// Run it with make release-check PARTS=windows.
package windows
