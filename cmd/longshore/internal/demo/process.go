// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
)

// pluginProcess tracks the process of an endpoint's plugin. It reads the host's
// JSON log, which is the only place where the host reports process ids.
type pluginProcess struct {
	endpoint string
	pid      atomic.Int64
}

// Write reads one log record.
func (p *pluginProcess) Write(line []byte) (int, error) {
	var record struct {
		Endpoint string `json:"endpoint"`
		PID      int64  `json:"pid"`
	}
	if json.Unmarshal(line, &record) == nil && record.Endpoint == p.endpoint && record.PID > 0 {
		p.pid.Store(record.PID)
	}
	return len(line), nil
}

func (p *pluginProcess) kill() error {
	pid := int(p.pid.Load())
	if pid == 0 { // 0 would signal our own process group
		return errors.New("kill the plugin: the host did not log its process id")
	}
	plugin, err := os.FindProcess(pid)
	if err == nil {
		err = errors.Join(plugin.Kill(), plugin.Release())
	}
	if err != nil {
		return fmt.Errorf("kill the plugin: %w", err)
	}
	return nil
}
