// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"log"

	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	"github.com/ThreeDotsLabs/watermill-sql/v4/pkg/sql"
)

// withDefaults is watermill's side of the ordinary benchmark. It has one worker, or one for each
// table on PostgreSQL. No message fails, so there are no retry topics whose polling would be measured.
func (o *orders) withDefaults(broker string, t sqlTables) {
	switch broker {
	case "kafka":
		s, err := kafkaSubscriber(o.url)
		check(err)
		o.router.AddConsumerHandler("orders", o.topic, s, o.handle)
	case "rabbitmq":
		c := amqp.NewDurableQueueConfig(o.url)
		c.TopologyBuilder = existingQueue{}
		s, err := amqp.NewSubscriber(c, logger)
		check(err)
		o.router.AddConsumerHandler("orders", o.topic, s, o.handle)
	case "postgres":
		s, err := sql.NewSubscriber(connect(o.url, t.count), t.config(), logger)
		check(err)
		for table := range t.count {
			o.router.AddConsumerHandler(ordersTopic(table), ordersTopic(table), s, o.handleOnceRunning)
		}
	default:
		log.Fatalf("the ordinary benchmark has no broker %q", broker)
	}
}
