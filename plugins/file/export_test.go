// SPDX-License-Identifier: Apache-2.0

package file

// Polling makes the transport's readers poll the file, so that they work under fake time.
func Polling(t *Transport) { t.noNotify = true }
