// SPDX-License-Identifier: Apache-2.0

package loglimit

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestAllowedLineCountsTheSuppressedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Limiter{Burst: 3}
		var got []int
		for _, pause := range []time.Duration{0, 2 * time.Second, time.Hour} {
			time.Sleep(pause)
			got = append(got, l.Allow(), l.Allow(), l.Allow(), l.Allow())
		}
		if want := []int{1, 1, 1, 0, 2, 1, 0, 0, 3, 1, 1, 0}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestFlushLogsTheLatestHeldLineOfTheHighestLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		var got []string
		began := time.Now()
		log := func(level slog.Level, text string) {
			write := func(events int) { got = append(got, fmt.Sprint(text, " ", events, " ", time.Since(began))) }
			if l.Hold(level, write) == 0 {
				write(1)
			}
		}
		log(slog.LevelWarn, "one")
		log(slog.LevelError, "two")
		log(slog.LevelError, "three")
		log(slog.LevelWarn, "four")
		due, _ := l.Due()
		time.Sleep(time.Until(due))
		l.Flush()
		l.Flush()
		if _, held := l.Due(); held {
			t.Error("a line is still held after Flush")
		}
		time.Sleep(time.Hour)
		log(slog.LevelWarn, "five")
		if want := []string{"one 1 0s", "three 3 1s", "five 1 1h0m1s"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
