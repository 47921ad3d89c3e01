// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/sqs/settings"
)

const topic = "arn:aws:sns:us-east-1:123456789012:events"

var closeMoto = func() {}

// TestMain keeps the SDK from using the user's AWS configuration or the instance metadata service.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_CONFIG_FILE", os.DevNull)
	os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Exit(leaktest.Run(m, closeMoto))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type object = map[string]any

// call is a request to the stub.
type call struct {
	action  string
	form    url.Values // the parameters of an SNS request
	request *http.Request

	QueueName, QueueOwnerAWSAccountID                       string
	MaxNumberOfMessages, VisibilityTimeout, WaitTimeSeconds int
	Entries                                                 []struct {
		ID, MessageBody, ReceiptHandle string
		DelaySeconds                   int
		MessageAttributes              map[string]object
		VisibilityTimeout              *int
	}
}

// A stub's answer can be one of these types, a JSON object, or a string of XML.
type (
	apiError struct {
		status int
		code   string
	}
	hangUp struct{}
)

// stub is a fake SQS and SNS server that follows AWS's API reference, for behavior that moto lacks.
type stub struct {
	*testing.T
	settings settings.Settings
	messages chan []object // each element is the response to one poll

	mu      sync.Mutex
	calls   []call
	answers map[string]func(call) any
}

func newStub(t *testing.T) *stub {
	s := &stub{T: t, messages: make(chan []object, 10), answers: map[string]func(call) any{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.settings = settings.Settings{Endpoint: server.URL, Region: "us-east-1", AccessKeyID: "id", SecretAccessKey: core.NewSecret("secret")}
	return s
}

// The method on sets the function that answers an API action. A nil function restores the default.
func (s *stub) on(action string, answer func(call) any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers[action] = answer
}

func (s *stub) always(action string, answer any) { s.on(action, func(call) any { return answer }) }

// seen returns the recorded calls of an API action, except for the probes that checkPermissions makes.
func (s *stub) seen(action string) []call {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.calls), func(c call) bool {
		return c.action != action || len(c.Entries) > 0 && c.Entries[0].ReceiptHandle == probeName
	})
}

// await waits for the nth call of an API action, and returns it.
func (s *stub) await(action string, n int) call {
	s.Helper()
	waittest.Until(s, fmt.Sprint("call ", n, " of ", action), func() bool { return len(s.seen(action)) >= n })
	return s.seen(action)[n-1]
}

func (s *stub) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := call{request: r}
	body, _ := io.ReadAll(r.Body)
	if json.Unmarshal(body, &c) != nil {
		c.form, _ = url.ParseQuery(string(body))
	}
	c.action = cmp.Or(c.form.Get("Action"), strings.TrimPrefix(r.Header.Get("X-Amz-Target"), "AmazonSQS."))
	s.mu.Lock()
	s.calls = append(s.calls, c)
	answer := s.answers[c.action]
	s.mu.Unlock()
	if answer == nil {
		answer = s.succeed
	}
	switch a := answer(c).(type) {
	case hangUp:
		panic(http.ErrAbortHandler)
	case apiError:
		a.write(w, c)
	case string:
		fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult>%s</%[1]sResult></%[1]sResponse>", c.action, a)
	default:
		json.NewEncoder(w).Encode(a)
	}
}

// write sends the error. For a code of the form "New/Old", it puts the old spelling in a header, as SQS does.
func (e apiError) write(w http.ResponseWriter, c call) {
	code, old, hasOld := strings.Cut(e.code, "/")
	if hasOld {
		w.Header().Set("X-Amzn-Query-Error", old+";Sender")
	}
	w.WriteHeader(e.status)
	switch {
	case code == "":
		fmt.Fprint(w, "plain text")
	case c.form != nil:
		fmt.Fprintf(w, "<ErrorResponse><Error><Code>%s</Code><Message>no</Message></Error></ErrorResponse>", code)
	default:
		json.NewEncoder(w).Encode(object{"__type": "com.amazonaws.sqs#" + code, "message": "no\nx-amz-security-token:hunter2"})
	}
}

func (s *stub) succeed(c call) any {
	switch c.action {
	case "GetQueueUrl":
		return object{"QueueUrl": "http://" + c.request.Host + "/123456789012/" + c.QueueName}
	case "ReceiveMessage":
		select {
		case messages := <-s.messages:
			return object{"Messages": messages}
		case <-c.request.Context().Done():
		}
	}
	return failEntries(nil)(c)
}

// failEntries returns an answer to a batch request. codes maps a body or receipt handle to its error code.
// The code "" leaves that entry out of the response.
func failEntries(codes map[string]string) func(call) any {
	return func(c call) any {
		var successful, failed []object
		for _, e := range c.Entries {
			switch code, fails := codes[e.MessageBody+e.ReceiptHandle]; {
			case !fails:
				successful = append(successful, object{"Id": e.ID})
			case code != "":
				failed = append(failed, object{"Id": e.ID, "Code": code, "SenderFault": code != "InternalError"})
			}
		}
		return object{"Successful": successful, "Failed": failed}
	}
}

// offer queues the response to one poll. Each string serves as a message's ID, body and receipt handle.
func (s *stub) offer(ids ...string) {
	var messages []object
	for _, id := range ids {
		messages = append(messages, object{"MessageId": id, "Body": id, "ReceiptHandle": id})
	}
	s.messages <- messages
}

func (s *stub) dial() (pluginapi.Conn, error) {
	conn, err := servicetest.Configure(s, New(), s.settings, nil, nil).Connect(s.Context(), nil)
	if err == nil {
		s.Cleanup(func() { conn.Close(context.Background()) })
	}
	return conn, err
}

func (s *stub) connect() pluginapi.Conn {
	s.Helper()
	conn, err := s.dial()
	check(s, err)
	return conn
}

// publish returns the status and the fault code of each receipt.
func (s *stub) publish(conn pluginapi.Conn, name string, payloads ...string) (receipts []string) {
	var msgs []pluginapi.Outgoing
	for _, p := range payloads {
		msgs = append(msgs, servicetest.Message(name, p, keyHeader, "k"))
	}
	for _, r := range servicetest.Publish(s.Context(), s, conn, msgs...) {
		text := r.Status.String()
		if r.Fault != nil {
			text += " " + r.Fault.Code.String()
		}
		receipts = append(receipts, text)
	}
	return receipts
}

var (
	confirmed = pluginapi.ReceiptConfirmed.String()
	unknown   = fmt.Sprint(pluginapi.ReceiptUnknown, " ", core.FaultTimeout)
	broken    = fmt.Sprint(pluginapi.ReceiptUnknown, " ", core.FaultUnavailable) // the driver reconnects after this fault
)

func refused(code core.FaultCode) string { return fmt.Sprint(pluginapi.ReceiptRefused, " ", code) }
