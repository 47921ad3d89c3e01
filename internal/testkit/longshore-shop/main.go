// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Command longshore-shop starts a temporary server. For make shop, it runs the built examples/shop
// on PostgreSQL. For make servers and make kafka, it writes the server's address to a file. A signal
// stops everything and deletes the data.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const tour = `
The shop is running. Open its console, and try the commands below in another terminal:
  LINK

Place an order and pay for it. Place another and cancel it:
  curl API/orders -d '{"item": "rope", "quantity": 2}'
  curl API/payments -d '{"order": 1, "address": "Pier 4"}'
  curl API/orders -d '{"item": "rope", "quantity": 5}'
  curl API/cancellations -d '{"order": 2}'
  curl API/stock

Anchors are out of stock. The console shows this order's retries, and its payment waiting behind it:
  curl API/orders -d '{"item": "anchor", "quantity": 1}'
  curl API/payments -d '{"order": 3, "address": "Pier 7"}'

Add stock, and both succeed at the next retry:
  curl API/stock -d '{"item": "anchor", "quantity": 10}'

A mistyped item becomes a dead letter, which you can edit and replay in the console:
  curl API/orders -d '{"item": "rpoe", "quantity": 1}'

Nothing reads the topic "shipments", so the database keeps its messages for a first consumer group:
  psql 'DSN' -c 'TABLE longshore_queue.status'

Check for settings that can lose messages:
  DATABASE_URL='DSN' KAFKA_BROKERS= SHOP doctor --strict

Press Ctrl-C to stop the shop and delete its data.

`

func main() {
	log.SetFlags(0)
	shop := flag.String("shop", "", "run the shop at this `path`")
	postgresFile := flag.String("postgres", "", "write PostgreSQL's address to this `file`, and wait")
	kafkaFile := flag.String("kafka", "", "write Kafka's address to this `file`, and wait")
	flag.Parse()
	if flag.NFlag() != 1 {
		log.Fatal("usage: longshore-shop -shop PATH | -postgres FILE | -kafka FILE")
	}
	if err := run(*shop, *postgresFile, *kafkaFile); err != nil {
		log.Fatal("longshore-shop: ", err)
	}
}

func run(program, postgresFile, kafkaFile string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if kafkaFile != "" {
		return runKafka(ctx, kafkaFile)
	}
	log.Print("Starting PostgreSQL...")
	var database postgres.Shared
	defer database.Close()
	url, err := database.URL()
	if err != nil || ctx.Err() != nil {
		return err
	}
	if postgresFile != "" {
		return offerServer(ctx, postgresFile, "DATABASE_URL", url)
	}
	if err := runShop(ctx, program, url); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func runKafka(ctx context.Context, file string) error {
	log.Print("Starting Kafka...")
	kafka, err := daemon.New(kafkabroker.Config{Partitions: 4}.Setup)
	if err != nil && ctx.Err() != nil {
		return nil //nolint:nilerr // Ctrl-C also ends the programs that prepare Kafka
	}
	if err != nil {
		return err
	}
	return errors.Join(offerServer(ctx, file, "KAFKA_BROKERS", kafka.URL), kafka.Close())
}

// offerServer writes a shell script that exports a server's address, and removes it when ctx ends.
func offerServer(ctx context.Context, file, variable, address string) error {
	if err := os.WriteFile(file, fmt.Appendf(nil, "export %s='%s'\n", variable, address), 0o600); err != nil {
		return err
	}
	log.Printf("The server is ready, and %s sets %s.\nPress Ctrl-C to stop it and delete its data.", file, variable)
	<-ctx.Done()
	return os.Remove(file)
}

func runShop(ctx context.Context, program, database string) error {
	port, release, err := freeport.Reserve()
	if err != nil {
		return err
	}
	defer func() { _ = release() }() // the process is about to exit
	address := fmt.Sprint("127.0.0.1:", port)
	adminPort, releaseAdmin, err := freeport.Reserve()
	if err != nil {
		return err
	}
	defer func() { _ = releaseAdmin() }()
	admin := fmt.Sprint("127.0.0.1:", adminPort)
	token := rand.Text() // the shop would generate one only on a terminal
	link := "http://" + admin + "/#token=" + token

	shop := exec.CommandContext(ctx, program, "--admin", admin)
	// The temporary shop must not use a KAFKA_BROKERS that is set in the user's shell.
	shop.Env = append(os.Environ(), "DATABASE_URL="+database, "KAFKA_BROKERS=", "SHOP_ADDRESS="+address, "LONGSHORE_ADMIN_TOKEN="+token)
	shop.Stderr = os.Stderr
	shop.SysProcAttr = childproc.Attributes() // a separate process group, so Ctrl-C signals the shop only once
	shop.Cancel = func() error { return interrupt(shop.Process) }
	defer childproc.Pin()()
	go func() {
		if waittest.Within(waittest.Timeout, func() bool { return answers(address) }) {
			_, _ = strings.NewReplacer("API", address, "DSN", database, "SHOP", program, "LINK", link).WriteString(os.Stdout, tour)
		}
	}()
	return shop.Run()
}

// interrupt shuts down the shop, and lets a second Ctrl-C abort it.
func interrupt(shop *os.Process) error {
	again := make(chan os.Signal, 1)
	signal.Notify(again, os.Interrupt)
	go func() { _ = shop.Signal(<-again) }() // fails if the shop has already exited
	return shop.Signal(os.Interrupt)
}

func answers(address string) bool {
	response, err := http.Get("http://" + address + "/stock")
	return err == nil && response.Body.Close() == nil
}
