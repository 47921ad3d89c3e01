// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// stepTime simulates the user stepping through code after the breakpoint. Overdue host timers fire meanwhile.
const stepTime = time.Second

var firstCall sync.Once

// breakpoint freezes this process, but not its plugins, until it gets SIGCONT. It does so only once.
func breakpoint(ctx context.Context, attempt uint64) {
	log.Println("handling attempt", attempt)
	firstCall.Do(func() {
		continued := make(chan os.Signal, 1)
		signal.Notify(continued, syscall.SIGCONT)
		log.Println("at the breakpoint")
		if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
			log.Fatal(err)
		}
		<-continued
		step, cancel := context.WithTimeout(context.Background(), stepTime)
		defer cancel()
		select {
		case <-ctx.Done():
		case <-step.Done():
		}
		log.Println("continued with the cause:", context.Cause(ctx))
	})
}
