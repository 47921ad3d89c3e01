// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"fmt"
	"io"
	"log"
	"sync"
	"sync/atomic"
)

// The shape of the production benchmark.
const (
	// Connections is the number of clients that place orders, the size of their pool, and the size
	// of the inbox's pool.
	Connections = 16
	// PlaceOrder is the statement of the business transaction. It takes the customer.
	PlaceOrder = "INSERT INTO orders (customer, amount) VALUES ($1, 1499.95)"
	// ShipOrder is the handler's statement. It takes the customer and the order's number.
	ShipOrder = "INSERT INTO shipments (customer, number) VALUES ($1, $2)"
)

// A PlaceFunc commits [PlaceOrder] and an outgoing message in one transaction.
type PlaceFunc func(customer int, key string, payload []byte) error

// Production drives a program that sends orders through its outbox to its own inbox.
type Production struct {
	seen      []atomic.Bool // records which orders have shipped, indexed by order number
	unshipped sync.WaitGroup
}

// NewProduction returns a driver for the orders from 0 to n-1.
func NewProduction(n int) *Production { return &Production{seen: make([]atomic.Bool, n)} }

// Run places a fifth of the orders and prints [Warm] once they are shipped. It then places the rest,
// and prints [Measured] once those are shipped. The benchmark times the interval between the two lines.
// An error ends the program.
func (p *Production) Run(out io.Writer, place PlaceFunc) {
	n := len(p.seen)
	p.complete(0, n/5, place)
	_, _ = fmt.Fprintln(out, Warm) // a missing line fails the benchmark
	p.complete(n/5, n, place)
	_, _ = fmt.Fprintln(out, Measured)
}

// Shipped records that a handler has run [ShipOrder]. It is safe for concurrent use.
func (p *Production) Shipped(o *Order) {
	if !p.seen[o.Number].Swap(true) {
		p.unshipped.Done()
	}
}

// complete places the orders in [from, to) and waits until they ship. Each customer has one client,
// so a customer's orders commit in the order of their numbers.
func (p *Production) complete(from, to int, place PlaceFunc) {
	p.unshipped.Add(to - from)
	for client := range Connections {
		go func() {
			for number := from; number < to; number++ {
				customer := customerOf(number)
				if customer%Connections != client {
					continue
				}
				payload, key := Message(number)
				if err := place(customer, key, payload); err != nil {
					log.Fatal("place an order: ", err)
				}
			}
		}()
	}
	p.unshipped.Wait()
}
