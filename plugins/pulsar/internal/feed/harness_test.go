// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"bytes"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
)

// broker lets in whoever has a token, and "admin" do everything, and keeps what was
// acked of a batch.
var broker = pulsarbroker.Shared{Config: pulsarbroker.Config{
	Tokens: true, Authorize: true, Lines: []string{"acknowledgmentAtBatchIndexLevelEnabled=true"},
}}

func TestMain(m *testing.M) { broker.Main(m) }

// lines is a log.
type lines struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}
