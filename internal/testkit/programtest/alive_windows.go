// SPDX-License-Identifier: Apache-2.0

package programtest

import "golang.org/x/sys/windows"

// Alive reports whether a process is running.
func Alive(pid int) bool {
	process, err := windows.OpenProcess(windows.SYNCHRONIZE, false, uint32(pid))
	if err != nil {
		return false
	}
	defer func() { _ = windows.CloseHandle(process) }()
	event, _ := windows.WaitForSingleObject(process, 0)
	return event == uint32(windows.WAIT_TIMEOUT)
}

// Gone reports whether a process has exited. Windows has no zombies.
func Gone(pid int) bool { return !Alive(pid) }
