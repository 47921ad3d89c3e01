// SPDX-License-Identifier: Apache-2.0

// Command existing-service is an HTTP service with its own main, flags and signal handling, to which
// longshore has been added. See docs/guides/existing-service.md.
//
//	go run ./examples/existing-service
//	curl -d '{"ID":1,"Address":"Pier 4"}' 127.0.0.1:8080/orders
//	curl 127.0.0.1:9090/longshore/readyz
//
// It keeps its orders in orders.ss, and their retries and dead letters in shop.db.
package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/longshore-go/longshore/host/service"
)

var (
	apiAddress      = flag.String("listen", "127.0.0.1:8080", "the `address` of the API")
	internalAddress = flag.String("internal", "127.0.0.1:9090", "the `address` of health checks, metrics and the console")
)

func main() {
	s := new(shop)
	orders := s.service()
	flag.Parse()
	reloadOnSIGHUP()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)

	var err error
	switch flag.Arg(0) {
	case "":
		err = run(ctx, orders, s.api())
	case "doctor":
		err = orders.Doctor(ctx, os.Stdout, flag.Args()[1:]...)
	case "explain":
		err = orders.Explain(ctx, os.Stdout, flag.Args()[1:]...)
	default:
		err = fmt.Errorf("unknown command %q: use doctor, explain or none", flag.Arg(0))
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, orders service.Service, api http.Handler) error {
	started := make(chan struct{})
	orders.Started = func() { close(started) }
	orders, admin := orders.WithAdminHandler()
	internal := http.NewServeMux()
	internal.Handle("/longshore/", http.StripPrefix("/longshore", admin))

	messaging, stopMessaging := context.WithCancel(context.WithoutCancel(ctx))
	defer stopMessaging()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return orders.Run(messaging) })
	group.Go(func() error { return serve(messaging, *internalAddress, internal) })
	group.Go(func() error {
		defer stopMessaging() // after the last request, which may still publish
		select {
		case <-started:
			return serve(ctx, *apiAddress, api)
		case <-ctx.Done():
			return nil
		}
	})
	return group.Wait()
}

// serve serves HTTP until ctx is done, and then finishes the requests in flight.
func serve(ctx context.Context, address string, handler http.Handler) error {
	const timeout = 10 * time.Second
	server := &http.Server{Addr: address, Handler: handler, ReadTimeout: timeout}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	shutdown, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	return server.Shutdown(shutdown)
}

// reloadOnSIGHUP stands for the program's own use of the signal.
func reloadOnSIGHUP() {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			slog.Info("reloading the configuration")
		}
	}()
}
