// SPDX-License-Identifier: Apache-2.0

// Package childproc starts commands that do not outlive their parent. Each gets its own
// process group. On Linux, the kernel also kills it when the parent dies.
package childproc
