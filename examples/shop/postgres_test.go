// SPDX-License-Identifier: Apache-2.0

//go:build integration

package main

import (
	"context"
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/pgjournal"
)

// emptyDatabase creates a database for one test on the server at DATABASE_URL, and returns its URL.
func emptyDatabase(t *testing.T) string {
	address, err := url.Parse(os.Getenv("DATABASE_URL"))
	if err != nil || address.Scheme == "" {
		t.Fatal("set DATABASE_URL to a postgres:// URL whose user may create databases")
	}
	server, err := pgxpool.New(t.Context(), address.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)

	name := "test_" + strings.ToLower(rand.Text())
	if _, err := server.Exec(t.Context(), "CREATE DATABASE "+name); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := server.Exec(context.Background(), "DROP DATABASE "+name+" WITH (FORCE)"); err != nil {
			t.Error(err)
		}
	})
	address.Path = "/" + name
	return address.String()
}

func openShop(t *testing.T) *shop {
	pool, err := pgxpool.New(t.Context(), emptyDatabase(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	if _, err := pool.Exec(t.Context(), schema); err != nil {
		t.Fatal(err)
	}
	journal, err := pgjournal.Open(t.Context(), pool, "shop")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { journal.Close(context.Background()) })
	return &shop{pool: pool, journal: journal}
}

func TestDuplicateOrderIsReservedOnce(t *testing.T) {
	s, broker := openShop(t), hosttest.NewBroker()
	running := hosttest.StartService(t, s.service(), broker, host.WithJournal(s.journal))

	order := hosttest.Encode(OrderPlaced{Order: 1, Item: "rope", Quantity: 2}, event("order.placed"))
	broker.Deliver("orders", order, order)
	running.Wait()

	var left int
	err := s.pool.QueryRow(t.Context(), "SELECT quantity FROM stock WHERE item = 'rope'").Scan(&left)
	if err != nil || left != 98 {
		t.Errorf("got %d ropes and %v, want 98", left, err)
	}
}

// TestOneOrder can wait at a breakpoint for an hour. To debug another message, copy it from the
// output of "longshore dlq show".
func TestOneOrder(t *testing.T) {
	s, broker := openShop(t), hosttest.NewBroker(hosttest.WaitLimit(time.Hour))
	broker.Source("orders", hosttest.Group()) // has no leases
	hosttest.StartService(t, s.service(), broker, host.WithJournal(s.journal))

	order := hosttest.Encode(OrderPlaced{Order: 7, Item: "rope", Quantity: 1}, event("order.placed"), host.WithKey("7"))
	broker.Handled(t, "orders", order)

	var left int
	err := s.pool.QueryRow(t.Context(), "SELECT quantity FROM stock WHERE item = 'rope'").Scan(&left)
	if err != nil || left != 99 {
		t.Errorf("got %d ropes and %v, want 99", left, err)
	}
}

func post(t *testing.T, s *shop, path, body string, want int) {
	t.Helper()
	response := httptest.NewRecorder()
	s.routes().ServeHTTP(response, httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)))
	if response.Code != want {
		t.Fatalf("%s: got %d %s, want %d", path, response.Code, response.Body, want)
	}
}

func TestPaymentWaitsForTheStockAndShipsWithTheOrdersKey(t *testing.T) {
	s, broker := openShop(t), hosttest.NewBroker()
	running := hosttest.StartService(t, s.service(), broker, host.WithJournal(s.journal))

	post(t, s, "/orders", `{"item": "anchor"}`, http.StatusBadRequest)
	post(t, s, "/orders", `{"item": "anchor", "quantity": 1}`, http.StatusOK)
	post(t, s, "/payments", `{"order": 1, "address": "Pier 4"}`, http.StatusOK)
	post(t, s, "/cancellations", `{"order": 1}`, http.StatusConflict)
	broker.WaitVerdicts(t, "orders", 2) // both events now wait in the journal
	post(t, s, "/stock", `{"item": "anchor", "quantity": 5}`, http.StatusOK)
	running.Wait()

	const want = `{"order":1,"item":"anchor","quantity":1,"address":"Pier 4"}`
	if got := broker.Published("shipments"); len(got) != 1 || got[0].Text() != want || got[0].Header("partition-key") != "1" {
		t.Errorf("published %v, want %s with the key 1", got, want)
	}
}

func TestUnpaidOrderIsCancelledAndItsStockReturns(t *testing.T) {
	t.Setenv("SHOP_PAYMENT_TIMEOUT", "0s")
	s, broker := openShop(t), hosttest.NewBroker()
	running := hosttest.StartService(t, s.service(), broker, host.WithJournal(s.journal))

	post(t, s, "/orders", `{"item": "rope", "quantity": 2}`, http.StatusOK)
	broker.WaitVerdicts(t, "orders", 3) // one each for the placed, overdue and cancelled events
	running.Wait()

	post(t, s, "/payments", `{"order": 1, "address": "Pier 4"}`, http.StatusConflict)
	var left int
	err := s.pool.QueryRow(t.Context(), "SELECT quantity FROM stock WHERE item = 'rope'").Scan(&left)
	if err != nil || left != 100 {
		t.Errorf("got %d ropes and %v, want 100", left, err)
	}
}

func TestPaymentCancelsTheTimerAndALateTimerIsHarmless(t *testing.T) {
	s, broker := openShop(t), hosttest.NewBroker()
	running := hosttest.StartService(t, s.service(), broker, host.WithJournal(s.journal))

	post(t, s, "/orders", `{"item": "rope", "quantity": 2}`, http.StatusOK)
	post(t, s, "/payments", `{"order": 1, "address": "Pier 4"}`, http.StatusOK)
	broker.Deliver("orders", hosttest.Encode(OrderOverdue{Order: 1}, event("order.overdue")))
	broker.WaitVerdicts(t, "orders", 3)
	running.Wait()

	var status string
	if err := s.pool.QueryRow(t.Context(), "SELECT status FROM orders").Scan(&status); err != nil || status != "paid" {
		t.Errorf("got the status %q and %v, want paid", status, err)
	}
	err := pgx.BeginFunc(t.Context(), s.pool, func(tx pgx.Tx) error {
		waiting, err := host.CancelScheduledTx(t.Context(), s.journal.Tx(tx), timerName(1))
		if waiting {
			t.Error("the timer is still waiting")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
