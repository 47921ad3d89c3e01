// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package moto runs moto, an imitation of Amazon SQS and SNS, for tests. It keeps its queues in
// memory, and accepts some requests that AWS refuses. server.py fixes locking bugs in moto.
package moto

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// The region and the dummy credentials of all clients.
const (
	Region          = "us-east-1"
	AccessKeyID     = "testing"
	SecretAccessKey = "moto-accepts-anything"
)

//go:embed server.py
var server string

// Setup is a [daemon.Setup]. The server's URL is the endpoint of both SQS and SNS. A long poll
// continues after its client disconnects, so it can take messages that no client receives.
func Setup(s *daemon.Server) error { return setup(s) }

// SetupDroppingClosedPolls is like [Setup], but a long poll ends with its connection.
func SetupDroppingClosedPolls(s *daemon.Server) error { return setup(s, "DROP_CLOSED_POLLS=1") }

func setup(s *daemon.Server, env ...string) error {
	python, err := Python()
	if err != nil {
		return err
	}
	port, err := s.Port()
	if err != nil {
		return err
	}
	s.URL = fmt.Sprint("http://127.0.0.1:", port)
	s.Command = func() *exec.Cmd {
		cmd := exec.Command(python, "-c", server, "--host", "127.0.0.1", "--port", strconv.Itoa(port))
		cmd.Dir = s.Dir
		cmd.Env = append(Env(s.URL), env...)
		return cmd
	}
	s.Ready = func(ctx context.Context) error {
		_, err := SQS(s.URL).ListQueues(ctx, &sqs.ListQueuesInput{})
		return err
	}
	return nil
}

// Python returns the path of a Python that has boto3. Run it with [Env].
func Python() (string, error) {
	venv, err := programtest.Install("serializers.sh")
	return filepath.Join(venv, "bin", "python"), err
}

// Env returns environment variables that point an AWS SDK at the endpoint. They also keep it from using
// the user's credentials and the instance metadata service.
func Env(endpoint string) []string {
	return []string{
		"AWS_ENDPOINT_URL=" + endpoint, "AWS_REGION=" + Region, "AWS_DEFAULT_REGION=" + Region,
		"AWS_ACCESS_KEY_ID=" + AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + SecretAccessKey,
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
		"AWS_EC2_METADATA_DISABLED=true",
	}
}

// Settings returns the sqs transport's settings for the endpoint.
func Settings(endpoint string) map[string]any {
	return map[string]any{"endpoint": endpoint, "region": Region, "access_key_id": AccessKeyID, "secret_access_key": SecretAccessKey}
}

// SQS returns a client that does not retry, and leaves no connection open.
func SQS(endpoint string) *sqs.Client { return sqs.NewFromConfig(config(endpoint)) }

// SNS returns a client that does not retry, and leaves no connection open.
func SNS(endpoint string) *sns.Client { return sns.NewFromConfig(config(endpoint)) }

// CreateQueue creates a queue and returns its URL. A name that ends in ".fifo" makes a FIFO queue.
func CreateQueue(ctx context.Context, endpoint, name string, attributes map[string]string) (string, error) {
	all := map[string]string{}
	if strings.HasSuffix(name, ".fifo") {
		all["FifoQueue"] = "true"
	}
	maps.Copy(all, attributes)
	queue, err := SQS(endpoint).CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &name, Attributes: all})
	if err != nil {
		return "", fmt.Errorf("create queue %s: %w", name, err)
	}
	return *queue.QueueUrl, nil
}

// QueueARN returns the ARN of a queue in moto's default account.
func QueueARN(name string) string { return "arn:aws:sqs:" + Region + ":123456789012:" + name }

// Redrive returns the attributes of a queue with a redrive policy. The dead-letter queue must exist.
func Redrive(deadLetterQueue string, maxReceiveCount int) map[string]string {
	policy := fmt.Sprintf(`{"deadLetterTargetArn": %q, "maxReceiveCount": %d}`, QueueARN(deadLetterQueue), maxReceiveCount)
	return map[string]string{"RedrivePolicy": policy}
}

func config(endpoint string) aws.Config {
	return aws.Config{
		BaseEndpoint:     &endpoint,
		Region:           Region,
		Credentials:      credentials.NewStaticCredentialsProvider(AccessKeyID, SecretAccessKey, ""),
		HTTPClient:       httpClient{},
		RetryMaxAttempts: 1,
	}
}

// httpClient hides the WriteTo method of a request's body, as the plugin does. That method fails if the
// server responds quickly, and net/http would then close the connection.
type httpClient struct{}

func (httpClient) Do(request *http.Request) (*http.Response, error) {
	if request.ContentLength > 0 {
		request.Body = struct{ io.ReadCloser }{request.Body}
	}
	transport := &http.Transport{DisableKeepAlives: true}
	return transport.RoundTrip(request)
}
