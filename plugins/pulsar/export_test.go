// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar

import (
	"time"

	"github.com/longshore-go/longshore/pluginapi"
)

// SetChunkTimeout shortens the library's timer for incomplete chunked messages.
func SetChunkTimeout(e pluginapi.Endpoint, d time.Duration) { e.(*endpoint).chunkTimeout = d }
