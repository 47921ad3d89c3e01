// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"fmt"
	"maps"
	"slices"
)

// Every booking locks the balance until it commits, so the numbers are in commit order.
const (
	booksSchema = `
		CREATE TABLE payments (id int PRIMARY KEY);
		CREATE TABLE bookings (number int PRIMARY KEY, payment int NOT NULL);
		CREATE TABLE balance AS SELECT 0 AS booked`
	bookPayment = `
		WITH b AS (UPDATE balance SET booked = booked + 1 RETURNING booked)
		INSERT INTO bookings SELECT booked, $1 FROM b RETURNING number`
)

// receipt is a row of the bookings, and the message that is published with it.
type receipt struct{ Number, Payment int }

// arrivals records a topic that is published through the outbox. Its messages are numbered in
// commit order.
type arrivals struct {
	ids        map[int]string // by number
	highest    int
	duplicates int
	broken     []string
}

func (a *arrivals) add(number int, id string) {
	if first, ok := a.ids[number]; ok {
		a.duplicates++
		if id != first {
			a.broken = append(a.broken, fmt.Sprintf("%d arrived with the IDs %q and %q", number, first, id))
		}
		return
	}
	if id == "" {
		a.broken = append(a.broken, fmt.Sprintf("%d has no ID", number))
	}
	if number < a.highest {
		a.broken = append(a.broken, fmt.Sprintf("%d overtook %d", a.highest, number))
	}
	if a.ids == nil {
		a.ids = map[int]string{}
	}
	a.ids[number], a.highest = id, max(a.highest, number)
}

// audit describes the messages that broke a guarantee.
func (a *arrivals) audit(kind string, committed []int) (broken []string) {
	problems, uncommitted := slices.Clone(a.broken), maps.Clone(a.ids)
	for _, number := range committed {
		if _, ok := a.ids[number]; !ok {
			problems = append(problems, fmt.Sprintf("%d was committed and did not arrive", number))
		}
		delete(uncommitted, number)
	}
	for number := range uncommitted {
		problems = append(problems, fmt.Sprintf("%d arrived and was not committed", number))
	}
	for _, p := range problems {
		broken = append(broken, kind+" "+p)
	}
	return broken
}

// books accounts for the payments.
type books struct {
	payments, receipts arrivals
	received           []receipt
	unbooked           map[int]bool // payments that are being sent or are committed, and need a receipt
	sent, rolledBack   int
}

func (b *books) addReceipt(r receipt, id string) {
	b.receipts.add(r.Number, id)
	b.received = append(b.received, r)
	delete(b.unbooked, r.Payment)
}

// audit compares what has arrived with the database's rows, and describes the differences.
func (b *books) audit(committed []int, bookings []receipt, dead map[int]bool) (broken []string) {
	var numbers []int
	effects, booked := map[int]int{}, map[receipt]bool{}
	for _, r := range bookings {
		numbers, booked[r] = append(numbers, r.Number), true
		effects[r.Payment]++
	}
	for _, id := range committed {
		s := mixed.script(id)
		if s.dies() && (effects[id] != 0 || !dead[id]) || !s.dies() && (effects[id] != 1 || dead[id]) {
			broken = append(broken, fmt.Sprintf("payment %d (%s) has %d bookings; dead letter: %t", id, s.name, effects[id], dead[id]))
		}
	}
	for _, r := range b.received {
		if !booked[r] {
			broken = append(broken, fmt.Sprintf("receipt %+v has no booking", r))
		}
	}
	return slices.Concat(broken, b.payments.audit("payment", committed), b.receipts.audit("receipt", numbers))
}
