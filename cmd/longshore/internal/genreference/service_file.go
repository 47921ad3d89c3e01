// SPDX-License-Identifier: Apache-2.0

package main

import (
	"reflect"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
)

func serviceFilePage() page {
	return page{
		title: "Service file fields",
		intro: "This page lists every field of a [service file](../service-file.md). A dot stands for nesting, so " +
			"`backoff.first` is written `backoff: {first: 1s}`.\n" +
			"[Values](../service-file.md#values) shows how to write durations and sizes.",
		sections: []section{
			{"Top level", "These fields start at the left margin.", reflect.TypeFor[config.File]()},
			{"Endpoint", "These are the fields of each entry in `endpoints`.", reflect.TypeFor[config.Endpoint]()},
			{"Subscription", "These are the fields of each entry in `subscriptions`.", reflect.TypeFor[config.Subscription]()},
			{"Handler", "A subscription, or an entry in its `types`, can have one [handler](../handlers.md).", reflect.TypeFor[config.Handler]()},
			{"Policy", "Set these in a subscription or in `defaults`.", reflect.TypeFor[config.Policy]()},
			{"Defaults", "Set `defaults` at the top level or in an endpoint.", reflect.TypeFor[config.Defaults]()},
		},
	}
}
