// SPDX-License-Identifier: Apache-2.0

//go:build unix

package reader

import "time"

const (
	notifiesOfEveryWrite = true
	maxPoll              = 1024 * time.Millisecond
)
