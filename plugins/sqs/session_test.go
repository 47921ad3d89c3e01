// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/sqs/settings"
)

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "hunter2") {
		t.Errorf("got %v, want %q and no secret", err, want)
	}
}

// setFile points an environment variable to a new file, and returns its path.
func setFile(t *testing.T, variable, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(path, []byte(content), 0o600))
	t.Setenv(variable, path)
	return path
}

func TestNames(t *testing.T) {
	const account = "123456789012"
	inIreland := address{region: "eu-west-1", account: account, name: "q"}
	longest := strings.Repeat("x", 75) + ".fifo"
	for name, want := range map[string]address{
		longest: {name: longest},
		topic:   {region: "us-east-1", name: topic, isTopic: true},

		"arn:aws:sqs:eu-west-1:123456789012:q":                               inIreland,
		"https://sqs.eu-west-1.amazonaws.com/123456789012/q":                 inIreland,
		"https://eu-west-1.queue.amazonaws.com/123456789012/q":               inIreland,
		"https://vpce-ab-12.sqs.eu-west-1.vpce.amazonaws.com/123456789012/q": inIreland,
		"http://127.0.0.1:4566/123456789012/q":                               {account: account, name: "q"},

		"x" + longest: {}, strings.Repeat("x", 81): {}, "orders.paid": {}, "q\n": {}, "größe": {},
		topic + ":subscription": {}, "arn:aws:sqs:example.com/:123456789012:q": {},
	} {
		if got, err := parseAddress(name); got != want || (err != nil) != (want == address{}) {
			t.Errorf("%q: got %+v and %v, want %+v", name, got, err, want)
		}
	}
}

func TestARNSelectsTheRegionAndTheAccount(t *testing.T) {
	s := newStub(t)
	s.publish(s.connect(), "arn:aws:sqs:eu-west-1:210987654321:q", "a")
	account, signature := s.await("GetQueueUrl", 2).QueueOwnerAWSAccountID, s.await(sendAction, 1).request.Header.Get("Authorization")
	if account != "210987654321" || !strings.Contains(signature, "/eu-west-1/sqs/") {
		t.Errorf("got the account %q and the signature %q", account, signature)
	}
}

func TestWrongSettingsAndOptionsNameTheFix(t *testing.T) {
	expectError(t, checkSettings(&settings.Settings{Region: "EU (Ireland)"}), "such as eu-west-1")
	expectError(t, checkSettings(&settings.Settings{Endpoint: "localhost:4566"}), "use the form http")
	expectError(t, checkSettings(&settings.Settings{Endpoint: "http://me:hunter2@localhost"}), "without a login")
	expectError(t, checkSettings(&settings.Settings{AccessKeyID: "id"}), "set both")
	_, _, err := parseSource(registration(t, topic, 0))
	expectError(t, err, "subscribe a queue")
	_, _, err = parseSource(registration(t, "q", 2500*time.Millisecond))
	expectError(t, err, "whole seconds")
}

func TestFailedDialNamesItsCause(t *testing.T) {
	setFile(t, "AWS_CONFIG_FILE", "[profile broken]\ncredential_process = echo hunter2\n")
	useChain := func(profile string) func(*stub) {
		return func(s *stub) {
			s.settings = settings.Settings{Endpoint: s.settings.Endpoint, Region: "us-east-1", Profile: profile}
		}
	}
	for want, spoil := range map[string]func(*stub){
		"set it or AWS_REGION":        func(s *stub) { s.settings.Region = "" },
		"AWS refused the credentials": func(s *stub) { s.always("GetQueueUrl", apiError{403, "SignatureDoesNotMatch"}) },
		"check the network":           func(s *stub) { s.always("GetQueueUrl", hangUp{}) },
		"SQS protocol":                func(s *stub) { s.always("GetQueueUrl", object{}) },
		`"AWS_*"`:                     useChain(""),
		"check the profile":           useChain("missing"),
		"credential_process failed":   useChain("broken"),
	} {
		s := newStub(t)
		spoil(s)
		_, err := s.dial()
		expectError(t, err, want)
	}
}

func TestDialNeedsNoPermission(t *testing.T) {
	s := newStub(t)
	s.always("GetQueueUrl", apiError{403, "AccessDenied"})
	_, err := s.dial()
	check(t, err)
}

// withCredentialsFile returns a stub whose settings read credentials from a file. The returned function writes
// new credentials to the file, and makes the stub refuse the old ones for the given action.
func withCredentialsFile(t *testing.T) (s *stub, replace func(action string)) {
	const file = "[default]\naws_secret_access_key = s\naws_access_key_id = "
	path := setFile(t, "AWS_SHARED_CREDENTIALS_FILE", file+"old")
	s = newStub(t)
	t.Setenv("AWS_REGION", "us-east-1")
	s.settings = settings.Settings{Endpoint: s.settings.Endpoint}
	return s, func(action string) {
		check(t, os.WriteFile(path, []byte(file+"new"), 0o600))
		s.on(action, func(c call) any {
			if strings.Contains(c.request.Header.Get("Authorization"), "=new/") {
				return s.succeed(c)
			}
			return apiError{403, "ExpiredToken"}
		})
	}
}

func TestExpiredCredentialsAreReadAgain(t *testing.T) {
	s, replace := withCredentialsFile(t)
	conn := s.connect()
	replace(sendAction)
	waittest.Until(t, "a publish succeeds", func() bool { return s.publish(conn, "q", "a")[0] == confirmed })
}

func TestRefusedExtensionReloadsTheCredentialsWithoutAPoll(t *testing.T) {
	s, replace := withCredentialsFile(t)
	sub := s.subscribe("q", time.Hour)
	s.offer("a")
	extend := []pluginapi.Verdict{{Handle: s.receive(sub)[0].Handle, Kind: core.VerdictExtend, Hold: time.Minute}}
	replace(hideAction)
	waittest.Until(t, "an extension succeeds", func() bool { return sub.Settle(t.Context(), extend)[0].Status == pluginapi.ResultDone })
}

func TestTLSUsesTheCABundleAndHTTP1(t *testing.T) {
	s := newStub(t)
	server := httptest.NewUnstartedServer(s)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	setFile(t, "AWS_CA_BUNDLE", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	s.settings.Endpoint = server.URL
	s.connect()
	servicetest.Expect(t, "protocol", []string{s.await("GetQueueUrl", 1).request.Proto}, "HTTP/1.1")
}

func TestTopicWithoutSubscriptionsIsARisk(t *testing.T) {
	s := newStub(t)
	finder := s.connect().(pluginapi.DestinationFinder)
	s.always("ListSubscriptionsByTopic", "<Subscriptions><member><Protocol>sqs</Protocol></member></Subscriptions>")
	check(t, finder.FindDestination(t.Context(), pluginapi.Target{Name: topic}))
	s.always("ListSubscriptionsByTopic", "<Subscriptions/>")
	err := finder.FindDestination(t.Context(), pluginapi.Target{Name: topic})
	if f, ok := errors.AsType[*pluginapi.Finding](err); !ok || !f.Risk {
		t.Errorf("got %v, want a risk", err)
	}
}

func (s *stub) setRedrivePolicy(maxReceiveCount string) {
	policy := `{"deadLetterTargetArn": "arn:aws:sqs:us-east-1:123456789012:dead", "maxReceiveCount": ` + maxReceiveCount + "}"
	s.always("GetQueueAttributes", object{"Attributes": object{"RedrivePolicy": policy}})
}

func TestDoctorChecksTheRedrivePolicy(t *testing.T) {
	s := newStub(t)
	finder, source := s.connect().(pluginapi.SourceFinder), registration(t, "q", 0)
	expectError(t, finder.FindSource(t.Context(), source), "no redrive policy")
	source.KeepsDeadLetters = true
	check(t, finder.FindSource(t.Context(), source))
	source.Attempts = 5
	s.setRedrivePolicy(`"10"`)
	check(t, finder.FindSource(t.Context(), source))
	s.setRedrivePolicy("4")
	expectError(t, finder.FindSource(t.Context(), source), "limit of 5 is above")
	source.Attempts = 0
	expectError(t, finder.FindSource(t.Context(), source), "raise it to at least 10")
}

func registration(t testing.TB, name string, lease time.Duration) pluginapi.Registration {
	options := servicetest.Options(t, settings.SubscribeOptions{VisibilityTimeout: core.Duration(lease)})
	return pluginapi.Registration{Name: name, Options: options, KeepOrder: true}
}

func TestDoctorFindsMissingPermissionsAndUnorderedFIFOQueues(t *testing.T) {
	find := func(s *stub, source pluginapi.Registration) *pluginapi.Finding {
		source.KeepsDeadLetters = true
		found, _ := errors.AsType[*pluginapi.Finding](s.connect().(pluginapi.SourceFinder).FindSource(t.Context(), source))
		return found
	}
	for action, want := range map[string]string{
		"DeleteMessageBatch": "sqs:DeleteMessage", hideAction: "sqs:ChangeMessageVisibility", "GetQueueAttributes": "sqs:GetQueueAttributes",
	} {
		s := newStub(t)
		s.setRedrivePolicy("4") // this policy causes a warning, which must not hide the more serious denied permission
		s.always(action, apiError{403, "AccessDenied"})
		if f := find(s, registration(t, "q", 0)); f == nil || !f.Risk || !strings.Contains(f.Message, want) || !strings.Contains(f.Fix, "IAM policy") {
			t.Errorf("%s: got %+v, want a risk", want, f)
		}
	}
	s, source := newStub(t), registration(t, "q.fifo", 0)
	if f := find(s, source); f != nil {
		t.Errorf("got %v with KeepOrder", f)
	}
	source.KeepOrder = false
	if f := find(s, source); f == nil || f.Risk || !strings.Contains(f.Fix, "KeepOrder") {
		t.Errorf("got %+v without KeepOrder, want a warning", f)
	}
}
