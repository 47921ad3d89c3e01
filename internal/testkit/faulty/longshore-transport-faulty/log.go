// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

type level int32

const (
	levelDebug level = iota
	levelInfo
	levelWarn
	levelError
)

// splitLineSize is the line length in bytes under the SplitsLogLines defect.
const splitLineSize = 4 << 10

var (
	levelNames = []string{"debug", "info", "warn", "error"}
	// splitsLogLines mirrors Behavior.SplitsLogLines.
	splitsLogLines atomic.Bool
	// minLevel is the lowest level that this process logs.
	minLevel atomic.Int32
)

// setLevel sets the level that the host asks for. It ignores unknown names.
func setLevel(name string) {
	if i := slices.Index(levelNames, name); i >= 0 {
		minLevel.Store(int32(i))
	}
}

// logf writes one line for the host's log.
func logf(l level, format string, args ...any) {
	if int32(l) < minLevel.Load() {
		return
	}
	line, err := json.Marshal(map[string]string{
		"@level":     levelNames[l],
		"@message":   fmt.Sprintf(format, args...),
		"@timestamp": time.Now().Format("2006-01-02T15:04:05.000000Z07:00"),
	})
	if err == nil {
		for splitsLogLines.Load() && len(line) > splitLineSize {
			_, _ = os.Stderr.Write(append(line[:splitLineSize:splitLineSize], '\n'))
			line = line[splitLineSize:]
		}
		_, _ = os.Stderr.Write(append(line, '\n'))
	}
}
