// SPDX-License-Identifier: Apache-2.0

// Package bench holds the end-to-end benchmarks that "make bench" runs. They
// need the integration build tag. See docs/reference/performance.md for the method.
package bench
