// SPDX-License-Identifier: Apache-2.0

package sockpoll

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

const (
	pollIn     = 0x100 // POLLRDNORM
	pollHungUp = 0x003 // POLLHUP and POLLERR
)

var wsaPoll = windows.NewLazySystemDLL("ws2_32.dll").NewProc("WSAPoll")

// poll always asks for pollIn. WSAPoll rejects a request for pollHungUp, but reports it unasked.
func poll(fd uintptr, _ int16) (int16, error) {
	request := struct {
		fd              uintptr
		events, revents int16
	}{fd: fd, events: pollIn}
	if n, _, err := syscall.SyscallN(wsaPoll.Addr(), uintptr(unsafe.Pointer(&request)), 1, 0); int32(n) < 0 {
		return 0, err
	}
	return request.revents, nil
}
