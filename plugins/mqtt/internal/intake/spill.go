// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"fmt"
	"os"
)

// MQTT limits unacked messages by count, not by size. We cannot stop reading
// either, because a handler may be waiting for a PUBACK further down the stream.
// So once spillAfter bytes are queued, payloads over spillSize wait on disk.
const (
	spillAfter = 64 << 20
	spillSize  = 1 << 20
)

// spilled is a payload in an unlinked temporary file. Several routes can share
// it, so the file is left for the garbage collector to close.
type spilled struct {
	file *os.File
	size int
}

// spill moves the payload to disk if necessary. The mutex must not be held.
func (in *Intake) spill(it *item) {
	p := it.publish
	if len(p.Payload) <= spillSize || in.queuedBytes() < spillAfter {
		return
	}
	it.spilled = writeTemp(p.Payload)
	if it.spilled != nil {
		p.Payload = nil
		return
	}
	in.mu.Lock()
	defer in.unlock()
	in.warnings.count(notSpilled, p.Topic)
}

func (in *Intake) queuedBytes() (n int64) {
	in.mu.Lock()
	defer in.unlock()
	for b := range in.inboxes {
		n += b.bytes
	}
	return n
}

// writeTemp returns nil if the payload cannot be stored.
func writeTemp(payload []byte) *spilled {
	f, err := os.CreateTemp("", "longshore-mqtt-")
	if err != nil {
		return nil
	}
	if err = os.Remove(f.Name()); err == nil {
		_, err = f.Write(payload)
	}
	if err != nil {
		_ = f.Close()
		return nil
	}
	return &spilled{f, len(payload)}
}

func (s *spilled) read() ([]byte, error) {
	payload := make([]byte, s.size)
	if _, err := s.file.ReadAt(payload, 0); err != nil {
		return nil, fmt.Errorf("read a queued message from its temporary file: %w", err)
	}
	return payload, nil
}
