// SPDX-License-Identifier: Apache-2.0

package file

// Polling makes readers poll the stream, so that they work under fake time.
func Polling(t *Transport) { t.noNotify = true }
