// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/smithy-go/logging"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/sqs/settings"
)

const (
	// maxBackoff keeps the SDK's retries well within a visibility timeout.
	maxBackoff = 250 * time.Millisecond
	// credentialTimeout limits a renewal of the credentials, for which the SDK has no timeout.
	credentialTimeout = 30 * time.Second

	envAdvice = `the plugin sees the environment only if Plugin.Env, the endpoint's env or --env has "AWS_*"`
)

// loadConfig completes the settings from the SDK's default chain.
func loadConfig(ctx context.Context, s *settings.Settings) (aws.Config, error) {
	cfg, err := config.LoadDefaultConfig(ctx, func(o *config.LoadOptions) error {
		o.Region = s.Region
		o.SharedConfigProfile = s.Profile
		o.BaseEndpoint = s.Endpoint
		o.Logger = logging.Nop{}
		if s.AccessKeyID != "" {
			o.Credentials = credentials.NewStaticCredentialsProvider(s.AccessKeyID, s.SecretAccessKey.Reveal(), "")
		}
		return nil
	})
	switch {
	case err != nil:
		return cfg, &core.Fault{Code: core.FaultInvalid, Message: "load the AWS configuration: " + err.Error() + "; check the profile and the files in ~/.aws"}
	case cfg.Region == "":
		return cfg, invalid("region", "is missing", "set it or AWS_REGION; "+envAdvice)
	}
	cfg.Retryer = newRetryer
	cfg.Credentials = credentialChain{cfg.Credentials}
	return cfg, nil
}

// newRetryer returns a retryer that never retries after a timeout, since that would hide an outage for minutes.
func newRetryer() aws.Retryer {
	notTimeouts := retry.IsErrorRetryableFunc(func(err error) aws.Ternary {
		if errors.Is(err, context.DeadlineExceeded) {
			return aws.FalseTernary
		}
		return aws.UnknownTernary
	})
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxBackoff = maxBackoff
		o.RateLimiter = ratelimit.None // one failing queue must not use up the retries of the others
		o.Retryables = append([]retry.IsErrorRetryable{notTimeouts}, o.Retryables...)
	})
}

// credentialError is a failure to obtain credentials. It does not wrap its cause, so that an STS error code is
// not mistaken for an SQS one.
type credentialError string

func (e credentialError) Error() string { return "get AWS credentials: " + string(e) }

// credentialChain turns the errors of the SDK's chain into credentialErrors.
type credentialChain struct{ provider aws.CredentialsProvider }

func (c credentialChain) Retrieve(ctx context.Context) (aws.Credentials, error) {
	ctx, cancel := context.WithTimeout(ctx, credentialTimeout)
	defer cancel()
	found, err := c.provider.Retrieve(ctx)
	switch {
	case errors.As(err, new(*processcreds.ProviderError)): // omit this error, which quotes the command's output and may contain the secret
		return found, credentialError("the profile's credential_process failed or printed no valid credentials; run it to see why")
	case err != nil:
		return found, credentialError(err.Error() + "; give the service an IAM role or a profile; " + envAdvice)
	}
	return found, nil
}
