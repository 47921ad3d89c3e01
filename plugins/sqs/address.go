// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"regexp"
	"strings"
)

const (
	queuePattern  = `([\w-]{1,80}|[\w-]{1,75}\.fifo)`
	topicPattern  = `([\w-]{1,256}|[\w-]{1,251}\.fifo)`
	regionPattern = `([a-z]+(?:-[a-z]+)+-\d+)`
)

var (
	queueName = regexp.MustCompile(`^` + queuePattern + `$`)
	// These patterns capture the region, the account and the name.
	queueURL = regexp.MustCompile(`^https?://(?:(?:[\w-]+\.)*` + regionPattern + `\.)?[^/@]+/(\d{12})/` + queuePattern + `$`)
	queueARN = regexp.MustCompile(`^arn:aws[a-z-]*:sqs:` + regionPattern + `:(\d{12}):` + queuePattern + `$`)
	topicARN = regexp.MustCompile(`^arn:aws[a-z-]*:sns:` + regionPattern + `:(\d{12}):` + topicPattern + `$`)
)

// address identifies a queue or a topic. It omits a URL's host, so a name cannot redirect signed requests.
type address struct {
	region  string // empty for the endpoint's region
	account string // empty for the caller's account
	name    string // a queue's name, or a topic's whole ARN
	isTopic bool
}

func parseAddress(name string) (address, error) {
	if queueName.MatchString(name) {
		return address{name: name}, nil
	}
	if m := topicARN.FindStringSubmatch(name); m != nil {
		return address{region: m[1], name: name, isTopic: true}, nil
	}
	for _, form := range []*regexp.Regexp{queueURL, queueARN} {
		if m := form.FindStringSubmatch(name); m != nil {
			return address{region: m[1], account: m[2], name: m[3]}, nil
		}
	}
	return address{}, invalid("name", "is not a queue's name, URL or ARN, or a topic's ARN",
		"name a queue with up to 80 letters, digits, hyphens and underscores; the only dot allowed is that of .fifo")
}

func (a address) isFIFO() bool { return strings.HasSuffix(a.name, ".fifo") }

// requestBytes returns the size limit of a request with several messages.
func (a address) requestBytes() int {
	if a.isTopic {
		return maxTopicBytes
	}
	return maxBytes
}
