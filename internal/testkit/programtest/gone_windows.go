// SPDX-License-Identifier: Apache-2.0

package programtest

import "github.com/longshore-go/longshore/internal/base/childproc"

// Gone reports whether a process has exited. Windows has no zombies.
func Gone(pid int) bool { return !childproc.Alive(pid) }
