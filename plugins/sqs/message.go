// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	snstypes "github.com/aws/aws-sdk-go-v2/service/sns/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/longshore-go/longshore/pluginapi"
)

// The data types of attributes. There is also Number, and a type can have a suffix such as ".gif".
const (
	stringType = "String"
	binaryType = "Binary"
)

// message is a message in the form that SQS and SNS store.
type message struct {
	body       string
	attributes map[string]attribute
	group      string
	dedupID    string
	delay      int32               // in seconds
	deadLetter *pluginapi.Outgoing // for a dead letter, the outgoing message before encoding; see shorterForms
}

// attribute is a message attribute. Its field names match the JSON in an SNS envelope.
type attribute struct{ Type, Value string }

func (a attribute) isBinary() bool { return strings.HasPrefix(a.Type, binaryType) }

// values returns the attribute as the SDK's StringValue and BinaryValue fields. One of the two is nil.
func (a attribute) values() (*string, []byte) {
	if a.isBinary() {
		return nil, []byte(a.Value)
	}
	return &a.Value, nil
}

func fromSQS(received *types.Message) message {
	m := message{
		body:       aws.ToString(received.Body),
		attributes: make(map[string]attribute),
		group:      received.Attributes[string(groupAttribute)],
	}
	for name, a := range received.MessageAttributes {
		m.attributes[name] = attribute{aws.ToString(a.DataType), aws.ToString(a.StringValue) + string(a.BinaryValue)}
	}
	return m
}

// size returns the bytes that count towards AWS's limits.
func (m *message) size() int {
	n := len(m.body)
	for name, a := range m.attributes {
		n += len(name) + len(a.Type) + len(a.Value)
	}
	return n
}

func (m *message) toSQS(id *string) types.SendMessageBatchRequestEntry {
	attributes := make(map[string]types.MessageAttributeValue)
	for name, a := range m.attributes {
		text, bytes := a.values()
		attributes[name] = types.MessageAttributeValue{DataType: &a.Type, StringValue: text, BinaryValue: bytes}
	}
	return types.SendMessageBatchRequestEntry{
		Id: id, MessageBody: &m.body, MessageAttributes: attributes, DelaySeconds: m.delay,
		MessageGroupId: optional(m.group), MessageDeduplicationId: optional(m.dedupID),
	}
}

func (m *message) toSNS(id *string) snstypes.PublishBatchRequestEntry {
	attributes := make(map[string]snstypes.MessageAttributeValue)
	for name, a := range m.attributes {
		text, bytes := a.values()
		attributes[name] = snstypes.MessageAttributeValue{DataType: &a.Type, StringValue: text, BinaryValue: bytes}
	}
	return snstypes.PublishBatchRequestEntry{
		Id: id, Message: &m.body, MessageAttributes: attributes,
		MessageGroupId: optional(m.group), MessageDeduplicationId: optional(m.dedupID),
	}
}
