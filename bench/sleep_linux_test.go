// SPDX-License-Identifier: Apache-2.0

//go:build integration

package bench

import (
	"log"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// preciseSleeper returns a sleep function for one goroutine. It uses a kernel timer, because Go
// rounds an idle process's timers up to a millisecond, which would double a 1 ms round trip.
func preciseSleeper() (sleep func(time.Duration), release func()) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		log.Panic("create a timer: ", err)
	}
	timer := os.NewFile(uintptr(fd), "timer")
	sleep = func(d time.Duration) {
		if d <= 0 {
			return
		}
		err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
		if err == nil {
			var expirations [8]byte
			_, err = timer.Read(expirations[:])
		}
		if err != nil {
			log.Panic("wait for a timer: ", err)
		}
	}
	return sleep, func() { timer.Close() }
}
