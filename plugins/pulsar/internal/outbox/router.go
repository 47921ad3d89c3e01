// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"math"
	"unicode/utf16"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"github.com/spaolacci/murmur3"

	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// router returns a router that picks the same partition as the Java client, or nil for
// the library's default. Unlike the library, Java ignores the ordering key.
func router(hashing string, o *lib.ProducerOptions) func(*lib.ProducerMessage, lib.TopicMetadata) int {
	var hash func(string) uint32
	switch hashing {
	case settings.HashingJava:
		hash = javaHash
	case settings.HashingMurmur3:
		hash = murmurHash
	default:
		return nil
	}
	route := lib.NewDefaultRouter(hash, o.BatchingMaxMessages, o.BatchingMaxSize, o.BatchingMaxPublishDelay, o.DisableBatching)
	return func(m *lib.ProducerMessage, t lib.TopicMetadata) int {
		return route(&lib.ProducerMessage{Key: m.Key, Payload: m.Payload}, t.NumPartitions())
	}
}

// javaHash is Java's String.hashCode without its sign bit.
func javaHash(key string) uint32 {
	var h uint32
	for _, unit := range utf16.Encode([]rune(key)) {
		h = 31*h + uint32(unit)
	}
	return h & math.MaxInt32
}

func murmurHash(key string) uint32 {
	h := murmur3.New32()
	_, _ = h.Write([]byte(key)) // never fails
	return h.Sum32() & math.MaxInt32
}
