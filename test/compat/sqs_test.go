// SPDX-License-Identifier: Apache-2.0

//go:build unix

package compat_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/sqs"
	"github.com/longshore-go/longshore/plugins/sqs/settings"
)

const snsTopic = "arn:aws:sns:us-east-1:123456789012:events.fifo"

type object = map[string]any

// sqsRecord holds the AWS request that a release sent for a sample message, and the delivery decoded from it.
type sqsRecord struct {
	To       string   `json:"to"`
	Sent     object   `json:"sent"`
	Received received `json:"received,omitzero"` // zero for a topic, which cannot be read
}

func TestSQSMessagesReadAsInTheReleaseThatSentThem(t *testing.T) {
	eachSQSRecord(t, func(t *testing.T, _ string, r sqsRecord) {
		if diff := cmp.Diff(receiveFromSQS(t, r.To, r.Sent), r.Received); diff != "" {
			t.Errorf("delivery (-got +want):\n%s", diff)
		}
	})
}

// Earlier releases and other programs must be able to read the messages that today's code sends.
func TestSQSMessagesAreSentAsInEarlierReleases(t *testing.T) {
	eachSQSRecord(t, func(t *testing.T, sample string, r sqsRecord) {
		if diff := cmp.Diff(sendToSQS(t, sqsSamples()[sample]), r.Sent); diff != "" {
			t.Errorf("request (-got +want):\n%s", diff)
		}
	})
}

func eachSQSRecord(t *testing.T, test func(t *testing.T, sample string, r sqsRecord)) {
	each(t, "releases/*/sqs.json", func(t *testing.T, path string) {
		var records map[string]sqsRecord
		check(t, json.Unmarshal(read(t, path), &records))
		for sample, r := range records {
			t.Run(sample, func(t *testing.T) { test(t, sample, r) })
		}
	})
}

// sqsSamples returns a message for each rule of the encoding. Add samples, but do not change them.
func sqsSamples() map[string]pluginapi.Outgoing {
	message := servicetest.Message
	withID := func(id string, m pluginapi.Outgoing) pluginapi.Outgoing {
		m.DedupID = id
		return m
	}
	var twelveHeaders []string
	for n := range 12 {
		twelveHeaders = append(twelveHeaders, fmt.Sprint("h", n), fmt.Sprint(n))
	}
	delayed := message("orders", "order")
	delayed.DeliverAfter = 1500 * time.Millisecond
	typed := message("orders", "order", "total", "12")
	typed.Carry = fmt.Appendf(nil, `{"total":{"Type":"Number","Value":"%x"}}`, sha256.Sum256([]byte("12")))

	return map[string]pluginapi.Outgoing{
		"text":             message("orders", "café\n", "Content-Type", "text/plain", "partition-key", "alice"),
		"binary":           message("orders", "\x00\xff\xfe\xfd", "Signature", "\x00\xff"),
		"empty":            message("orders", ""),
		"hyphen":           message("orders", "-"),
		"repeated headers": message("orders", "order", "tag", "gift", "Tag", "\x00\xff", "type", "paid"),
		"refused headers":  message("orders", "order", "empty", "", "a b", "1", "AWS.trace", "2", "longshore.encoding", "3"),
		"ten headers":      message("orders", "order", twelveHeaders[:20]...),
		"twelve headers":   message("orders", "order", twelveHeaders...),
		"delayed":          delayed,
		"carried type":     typed,
		"FIFO with a key":  withID("order-1", message("orders.fifo", "order", "partition-key", "alice")),
		"FIFO without key": withID("order-2", message("orders.fifo", "order")),
		"FIFO hashed IDs":  withID("order 3", message("orders.fifo", "order", "partition-key", "zoë")),
		"topic":            withID("order-4", message(snsTopic, "\x00\xff", "partition-key", "alice", "Signature", "\xff", "empty", "")),
	}
}

// sendToSQS publishes a message, and returns its entry in the request.
func sendToSQS(t *testing.T, m pluginapi.Outgoing) object {
	queue := make(fakeSQS, 1)
	queue.connect(t).publish(m)
	return waittest.Receive(t, queue)
}

// receiveFromSQS puts a publish request's entry in a fake queue, and returns the transport's delivery of it.
func receiveFromSQS(t *testing.T, name string, entry object) received {
	if name == snsTopic {
		return received{}
	}
	queue := make(fakeSQS, 1)
	queue <- entry
	c := queue.connect(t)
	return receivedFrom(c.next(c.subscribe(name, settings.SubscribeOptions{})))
}

// fakeSQS serves one queue, which holds the entries of publish requests to SQS and SNS.
type fakeSQS chan object

// connect returns a client of the fake. It hides the user's AWS configuration and the metadata service.
func (q fakeSQS) connect(t *testing.T) client {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "") // restores it after the test
			os.Unsetenv(name)
		}
	}
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	server := httptest.NewServer(q)
	t.Cleanup(server.Close)
	return connect(t, sqs.New(), settings.Settings{
		Endpoint: server.URL, Region: "us-east-1", AccessKeyID: "id", SecretAccessKey: core.NewSecret("secret"),
	})
}

func (q fakeSQS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.PostFormValue("Action") == "PublishBatch" {
		q.serveSNS(w, r)
		return
	}
	var request struct{ Entries []object }
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	response := object{}
	if len(request.Entries) > 0 {
		response["Successful"] = []object{{"Id": request.Entries[0]["Id"]}}
	}
	switch r.Header.Get("X-Amz-Target") {
	case "AmazonSQS.GetQueueUrl":
		response["QueueUrl"] = "http://" + r.Host + "/123456789012/orders"
	case "AmazonSQS.SendMessageBatch":
		q.add(request.Entries[0])
	case "AmazonSQS.ReceiveMessage":
		select {
		case entry := <-q:
			response["Messages"] = []object{{
				"MessageId":         "message-1",
				"ReceiptHandle":     "receipt-1",
				"Body":              entry["MessageBody"],
				"MessageAttributes": entry["MessageAttributes"],
				"Attributes":        object{"MessageGroupId": entry["MessageGroupId"]},
			}}
		default: // respond at once if the queue is empty, because a long poll would delay the shutdown
		}
	}
	json.NewEncoder(w).Encode(response)
}

func (q fakeSQS) serveSNS(w http.ResponseWriter, r *http.Request) {
	entry := object{}
	for name, values := range r.PostForm {
		if field, ok := strings.CutPrefix(name, "PublishBatchRequestEntries.member.1."); ok {
			entry[field] = values[0]
		}
	}
	fmt.Fprintf(w, `<PublishBatchResponse><PublishBatchResult>
		<Successful><member><Id>%s</Id></member></Successful>
		</PublishBatchResult></PublishBatchResponse>`, entry["Id"])
	q.add(entry)
}

func (q fakeSQS) add(entry object) {
	delete(entry, "Id") // the ID only pairs a response with its request
	q <- entry
}
