// SPDX-License-Identifier: Apache-2.0

package syserr

import (
	"syscall"

	"golang.org/x/sys/windows"
)

var codes = map[syscall.Errno][]syscall.Errno{
	syscall.EACCES:        {windows.ERROR_ACCESS_DENIED, windows.WSAEACCES},
	syscall.EADDRINUSE:    {windows.WSAEADDRINUSE},
	syscall.EADDRNOTAVAIL: {windows.WSAEADDRNOTAVAIL},
	syscall.ECONNREFUSED:  {windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED},
	syscall.ECONNRESET:    {windows.WSAECONNRESET, windows.WSAECONNABORTED, windows.ERROR_NETNAME_DELETED, windows.ERROR_CONNECTION_ABORTED},
	syscall.EDQUOT:        {windows.ERROR_DISK_QUOTA_EXCEEDED},
	syscall.EFBIG:         {windows.ERROR_FILE_TOO_LARGE, windows.ERROR_FILE_SYSTEM_LIMITATION},
	syscall.EINVAL:        {windows.ERROR_INVALID_PARAMETER, windows.ERROR_INVALID_FUNCTION, windows.ERROR_NOT_SUPPORTED},
	syscall.EMFILE:        {windows.ERROR_TOO_MANY_OPEN_FILES, windows.WSAEMFILE},
	syscall.ENOBUFS:       {windows.WSAENOBUFS},
	syscall.ENOEXEC:       {windows.ERROR_BAD_EXE_FORMAT, windows.ERROR_BAD_FORMAT, windows.ERROR_EXE_MACHINE_TYPE_MISMATCH},
	syscall.ENOMEM:        {windows.ERROR_NOT_ENOUGH_MEMORY, windows.ERROR_OUTOFMEMORY, windows.ERROR_COMMITMENT_LIMIT, windows.ERROR_NO_SYSTEM_RESOURCES},
	syscall.ENOSPC:        {windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL},
	syscall.ENOTSUP:       {windows.ERROR_NOT_SUPPORTED, windows.ERROR_INVALID_FUNCTION},
	syscall.EPIPE:         {windows.ERROR_BROKEN_PIPE, windows.ERROR_NO_DATA, windows.ERROR_PIPE_NOT_CONNECTED, windows.WSAESHUTDOWN},
	syscall.EROFS:         {windows.ERROR_WRITE_PROTECT},
	syscall.ETXTBSY:       {windows.ERROR_SHARING_VIOLATION},
}

func equivalents(name syscall.Errno) []syscall.Errno { return codes[name] }
