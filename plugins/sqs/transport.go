// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/sqs/settings"
)

// Name is the transport's name.
const Name = "sqs"

const (
	maxLease = time.Hour // the maximum of the option visibility_timeout
	// encodingOverhead leaves room for the attributes' types, and for the transport's own attributes.
	encodingOverhead = 2 << 10
)

var validRegion = regexp.MustCompile(`^[a-z0-9-]*$`)

// New returns the transport.
func New() pluginapi.Transport {
	return driver.Driver[settings.Settings]{
		Name: Name, Version: "0.1.0",
		Capabilities: core.Capabilities{
			Ack: core.AckSingle, Requeue: core.RequeueDelayed, MaxDelay: maxInvisible, Reject: core.RejectDeadLetters,
			Unsettled: core.UnsettledOnTimeout, MaxHold: maxLease, Extend: true,
			Counts: core.CountNative, Overcounts: true, Durable: true, OrdersKeys: true, Address: "queue",
		},
		Publishing: core.Publishing{
			Confirms: core.ConfirmStored, Retains: core.RetainTransport, Dedups: true,
			Headers: core.HeadersNativeBytes, Repeats: true, ForwardsCarry: true,
			MaxBytes: binaryCapacity(maxBytes), Compresses: true, // text is not base64-encoded, so more of it fits
			MaxDelay: maxDelay + 1, // the capability's limit is exclusive
		},
		OriginFormat:        "message {text}",
		Tools:               &pluginapi.Tools{},
		Env:                 []string{"AWS_*"},
		RetriesReads:        true,
		SubscriptionOptions: pluginapi.SchemaOf[settings.SubscribeOptions](),
		CheckSettings:       checkSettings,
		CheckSource:         checkSource,
		CheckDestination:    checkDestination,
		Dial:                dial,
	}.Transport()
}

// binaryCapacity returns how many bytes of binary data fit in a message of the given size, after base64.
func binaryCapacity(size int) int64 {
	return int64(base64.StdEncoding.DecodedLen(size) - encodingOverhead)
}

func checkSettings(s *settings.Settings) error {
	switch hasSecret := s.SecretAccessKey.Reveal() != ""; {
	case !validRegion.MatchString(s.Region):
		return invalid("region", "is not a region code", "use one such as eu-west-1")
	case s.Endpoint != "" && !isEndpoint(s.Endpoint):
		return invalid("endpoint", "is not an HTTP URL without a login", "use the form http://127.0.0.1:4566, or remove it to use AWS")
	case hasSecret != (s.AccessKeyID != ""):
		return invalid("access_key_id", "must be set together with secret_access_key", "set both, or neither to use the credential chain")
	}
	return nil
}

func isEndpoint(s string) bool {
	u, err := url.Parse(s)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
}

func checkSource(s *settings.Settings, r pluginapi.Registration, source *driver.Source) error {
	queue, options, err := parseSource(r)
	if err != nil {
		return err
	}
	source.Capabilities.MaxHold = time.Duration(options.VisibilityTimeout)
	source.Capabilities.OrdersKeys = queue.isFIFO()
	source.SharedQueue = true
	account := cmp.Or(queue.account, s.AccessKeyID, s.Profile)
	source.Queues = []string{fmt.Sprintf("%q", []string{s.Endpoint, cmp.Or(queue.region, s.Region), account, queue.name})}
	return nil
}

func parseSource(r pluginapi.Registration) (queue address, options settings.SubscribeOptions, err error) {
	if err := r.Options.Bind(&options); err != nil {
		return queue, options, err
	}
	queue, err = parseAddress(r.Name)
	switch {
	case queue.isTopic:
		err = invalid("name", "is an SNS topic, which cannot be read", "subscribe a queue to the topic, and name that queue")
	case time.Duration(options.VisibilityTimeout)%time.Second != 0:
		err = invalid("visibility_timeout", "has a fraction of a second", "use whole seconds")
	}
	return queue, options, err
}

func checkDestination(_ *settings.Settings, name string, p *core.Publishing) error {
	to, err := parseAddress(name)
	p.MaxBytes = binaryCapacity(to.requestBytes())
	p.Dedups = to.isFIFO()
	if to.isTopic {
		p.MaxHeaders = maxAttributes // the function encode refuses more headers for a topic
	}
	if to.isTopic || to.isFIFO() {
		p.MaxDelay = 0
	}
	return err
}
