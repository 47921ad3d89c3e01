// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

var words = strings.Fields(`address basket blue box card carrier coupon courier credit customer deliver
	discount door express floor fragile gift green invoice item large leave medium morning neighbour
	order paid parcel pickup please price quantity receipt refund return shipping small street warehouse`)

// Order is the content of a message.
type Order struct {
	Number   int     `json:"number"`
	Customer int     `json:"customer"` // the ordering key
	Amount   float64 `json:"amount"`
	Sent     int64   `json:"sent"` // Unix nanoseconds
	Note     string  `json:"note"` // padding
}

// Message returns the payload and key of the message with the given number. Numbers start at 0.
func Message(number int) (payload []byte, key string) {
	customer, cents := customerOf(number), mix(uint64(number))/Keys%100_000
	payload = fmt.Appendf(make([]byte, 0, Size), `{"number":%d,"customer":%d,"amount":%d.%02d,"sent":%d`,
		number, customer, cents/100, cents%100, time.Now().UnixNano())
	return Pad(payload, Size, number), fmt.Sprint("customer-", customer)
}

func customerOf(number int) int { return int(mix(uint64(number)) % Keys) }

// Pad closes a JSON object with a field "note" that brings it to size bytes. The note is a mix of
// words and random IDs, so it compresses only moderately. The same seed gives the same note.
func Pad(object []byte, size, seed int) []byte {
	const end = `"}`
	object = append(object, `,"note":"`...)
	length := max(size-len(end), len(object))
	for random := mix(uint64(seed)); len(object) < length; random = mix(random) {
		if random%4 == 0 {
			object = strconv.AppendUint(object, random>>32, 16)
		} else {
			object = append(object, words[random>>32%uint64(len(words))]...)
		}
		object = append(object, ' ')
	}
	return append(object[:length], end...)
}

// mix is the SplitMix64 finalizer. Its results look random, but are the same in every run.
func mix(x uint64) uint64 {
	x = (x + 1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
