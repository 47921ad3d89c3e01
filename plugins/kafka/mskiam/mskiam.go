// SPDX-License-Identifier: Apache-2.0

// Package mskiam is the Kafka transport with Amazon MSK's IAM login. It is separate from package kafka
// because it links the AWS SDK. Only a program that runs the transport in its own process needs it.
// The plugin executable already has IAM.
package mskiam

import (
	"context"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/kafka/internal/login"
)

// New returns a transport like that of [kafka.New], which also accepts aws-msk-iam as the sasl
// setting. That login takes its credentials from the AWS SDK's default chain.
func New() pluginapi.Transport {
	return kafka.New().(login.Transport).WithIAM(credentials)
}

// credentials reloads the SDK's credential chain for each renewal, because the SDK reads its files only once.
func credentials(ctx context.Context) (auth aws.Auth, expiry time.Time, err error) {
	chain, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		return auth, expiry, &login.Error{Message: "load the AWS configuration: " + err.Error() + "; check AWS_PROFILE and the files in ~/.aws", Denied: true}
	}
	found, err := chain.Credentials.Retrieve(ctx)
	if _, ok := errors.AsType[*processcreds.ProviderError](err); ok {
		// The SDK's error quotes the command's output, which may hold the secret key.
		return auth, expiry, &login.Error{Message: "get AWS credentials: the profile's credential_process failed or printed no valid credentials; run it to see why"}
	}
	if err != nil {
		return auth, expiry, &login.Error{Message: "get AWS credentials: " + err.Error() + "; give the service an IAM role, or set AWS_PROFILE or AWS_ACCESS_KEY_ID"}
	}
	if found.CanExpire {
		expiry = found.Expires
	}
	return aws.Auth{AccessKey: found.AccessKeyID, SecretKey: found.SecretAccessKey, SessionToken: found.SessionToken}, expiry, nil
}
