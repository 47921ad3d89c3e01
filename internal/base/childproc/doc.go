// SPDX-License-Identifier: Apache-2.0

// Package childproc starts commands that do not outlive their parent, and connects pipes to them. Each command gets
// its own process group, or a job object on Windows. On Linux, the kernel kills the command when the parent dies.
// On Windows, it also kills the command's children.
package childproc
