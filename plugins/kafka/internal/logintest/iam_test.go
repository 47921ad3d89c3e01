// SPDX-License-Identifier: Apache-2.0

package logintest

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

const (
	region     = "eu-west-1"
	noMetadata = "AWS_EC2_METADATA_DISABLED"
)

var staticKey = aws.Credentials{AccessKeyID: "TESTKEY", SecretAccessKey: secret, SessionToken: "session-" + secret}

// isolateAWS gives the AWS SDK only a region and one profile. It keeps the SDK from reading this
// machine's files and from contacting a metadata service.
func isolateAWS(t *testing.T, profile string) {
	t.Helper()
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "") // registers a cleanup that restores the variable
			os.Unsetenv(name)
		}
	}
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv(noMetadata, "true")
	t.Setenv("AWS_REGION", region)
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(home, "config"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(home, "credentials"))
	must(t, os.WriteFile(filepath.Join(home, "config"), []byte("[default]\n"+profile), 0o600))
}

// verifyIAM accepts a login if its signature matches the one that the AWS SDK computes with staticKey.
func verifyIAM(login []byte) (string, error) {
	var fields map[string]string
	jsonErr := json.Unmarshal(login, &fields)
	at, timeErr := time.Parse("20060102T150405Z", fields["x-amz-date"])
	r, err := http.NewRequest(http.MethodGet, "https://127.0.0.1/?Action=kafka-cluster:Connect&X-Amz-Expires="+fields["x-amz-expires"], nil)
	if err = errors.Join(jsonErr, timeErr, err); err != nil {
		return "", err
	}
	signed, _, err := v4.NewSigner().PresignHTTP(context.Background(), staticKey, r, fmt.Sprintf("%x", sha256.Sum256(nil)), "kafka-cluster", region, at)
	if err != nil || !strings.HasSuffix(signed, "X-Amz-Signature="+fields["x-amz-signature"]) {
		return "", errors.New("access denied")
	}
	return `{"version":"2020_10_22","request-id":"1"}`, nil
}

func TestThePluginLogsInWithTheHostsAWSVariables(t *testing.T) {
	path := programtest.Path(t, "./plugins/kafka/longshore-transport-kafka")
	isolateAWS(t, "")
	t.Setenv("AWS_ACCESS_KEY_ID", staticKey.AccessKeyID)
	t.Setenv("AWS_SECRET_ACCESS_KEY", staticKey.SecretAccessKey)
	t.Setenv("AWS_SESSION_TOKEN", staticKey.SessionToken)
	b := newBroker(t, "AWS_MSK_IAM", verifyIAM)
	s := servicetest.New(t)
	// Env disables the metadata service for the plugin, even if the host fails to pass the AWS variables on.
	s.Endpoint("msk", host.Plugin{Name: "kafka", Path: path, Env: []string{noMetadata}}, b.settings)
	s.Start()
	s.Stop()
	if got := b.lastLogin(); !strings.Contains(got, staticKey.AccessKeyID) {
		t.Errorf("got the login %s", got)
	}
}

func TestAFailedIAMLoginNamesTheCauseAndNoSecret(t *testing.T) {
	const wrongKey = "aws_access_key_id = TESTKEY\naws_secret_access_key = not-" + secret
	for _, tt := range []struct {
		name, profile, region string
		code                  core.FaultCode
		want                  string
	}{
		{"wrong key", wrongKey, region, core.FaultDenied, "kafka-cluster:Connect"},
		{"no region", wrongKey, "", core.FaultDenied, "set AWS_REGION"},
		{"no credentials", "", region, core.FaultUnavailable, "give the service an IAM role"},
		{"broken command", "credential_process = echo " + secret, region, core.FaultUnavailable, "credential_process"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			isolateAWS(t, tt.profile)
			t.Setenv("AWS_REGION", tt.region)
			expectFault(t, newBroker(t, "AWS_MSK_IAM", verifyIAM).connect(t), tt.code, tt.want)
		})
	}
}

func TestPackageKafkaDoesNotLinkTheAWSSDK(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "../..").Output()
	must(t, err)
	if packages := string(out); strings.Contains(packages, "github.com/aws/") || !strings.Contains(packages, "franz-go") {
		t.Errorf("package kafka imports:\n%s", packages)
	}
}
