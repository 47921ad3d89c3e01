// SPDX-License-Identifier: Apache-2.0

// Package sockpoll asks the kernel for a socket's state, without reading from it or waiting.
package sockpoll

// Readable reports whether a read would not wait, because data has arrived or the connection has ended.
func Readable(fd uintptr) bool {
	events, err := poll(fd, pollIn)
	return events != 0 || err != nil
}

// HungUp reports whether the connection is closed, half-closed or broken, even if data is still unread.
func HungUp(fd uintptr) bool {
	events, err := poll(fd, pollHungUp)
	return events&pollHungUp != 0 || err != nil
}
