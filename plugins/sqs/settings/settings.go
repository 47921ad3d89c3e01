// SPDX-License-Identifier: Apache-2.0

// Package settings holds the settings of the SQS transport and the options of its subscriptions.
package settings

import "github.com/longshore-go/longshore/core"

// Settings configures an SQS endpoint. The AWS SDK's default chain supplies whatever is empty. To let
// it read the environment, add "AWS_*" to the Env of the host's Plugin.
type Settings struct {
	// Region is the AWS region, such as eu-west-1. An ARN or a queue URL can name another.
	Region string `json:"region,omitempty" doc:"The AWS region, such as eu-west-1. By default it comes from AWS_REGION or the profile."`
	// Profile selects a profile in the AWS configuration files.
	Profile string `json:"profile,omitempty" doc:"Selects a profile in the AWS configuration files."`
	// Endpoint replaces the URLs of both SQS and SNS, as for an emulator.
	Endpoint string `json:"endpoint,omitempty" doc:"Replaces the URLs of both SQS and SNS, as for an emulator."`
	// AccessKeyID replaces the credential chain, together with SecretAccessKey.
	AccessKeyID string `json:"access_key_id,omitempty" doc:"Replaces the credential chain, together with secret_access_key."`
	// SecretAccessKey is the secret of AccessKeyID.
	SecretAccessKey core.Secret `json:"secret_access_key,omitempty" doc:"The secret of access_key_id."`
}

// SubscribeOptions are the options of one subscription. Its name is a queue's name, URL or ARN.
type SubscribeOptions struct {
	// VisibilityTimeout is the time after which an unacked message is redelivered, in whole seconds.
	// It is 30s by default, and overrides the queue's own. The service extends it while a handler runs.
	VisibilityTimeout core.Duration `json:"visibility_timeout,omitempty" default:"30s" min:"2s" max:"1h" doc:"The time after which an unacked message is redelivered. It overrides the queue's own. The service extends it while a handler runs."`
	// UnwrapSNS delivers the message inside an SNS notification instead of the JSON envelope.
	// Other messages are delivered unchanged.
	UnwrapSNS bool `json:"unwrap_sns,omitempty" doc:"Delivers the message inside an SNS notification instead of the JSON envelope."`

	_ struct{} `unsupported:"group" fix:"a queue does not fan out, so give each service its own queue, subscribed to an SNS topic, and then remove group"`
}
