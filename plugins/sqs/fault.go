// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/longshore-go/longshore/core"
)

var errNotSQS = errors.New("the server does not speak the SQS protocol")

// exceedsQueueLimit matches the error text for a message above its queue's or topic's own size limit.
// The error code does not help, because it is the same as for any invalid parameter.
var exceedsQueueLimit = regexp.MustCompile(`(?i)message (must be shorter|too long)`)

// loginError means that AWS refused the credentials. It is not a Fault, so the driver reconnects.
type loginError string

func (e loginError) Error() string { return string(e) }

// shortCode removes the differences between the spellings of an error code. For example, SQS has
// KmsDisabled and KMS.DisabledException, and SNS has KMSDisabled.
func shortCode(code string) string {
	return strings.NewReplacer("AWS.SimpleQueueService.", "", "Exception", "", "KMS.", "Kms", "KMS", "Kms").Replace(code)
}

func refusesLogin(code string) bool {
	switch shortCode(code) {
	case "ExpiredToken", "IncompleteSignature", "InvalidClientTokenId", "InvalidSecurity", "InvalidSignature",
		"MissingAuthenticationToken", "RequestExpired", "SignatureDoesNotMatch", "UnrecognizedClient":
		return true
	}
	return false
}

// classify returns the fault for an error code, with the fix as its message. An unknown code counts as a failure
// of the destination, so that the messages wait instead of becoming dead letters.
func classify(code string) core.Fault {
	switch shortCode(code) {
	case "QueueDoesNotExist", "NonExistentQueue", "NotFound", "ResourceNotFound", "InvalidAddress":
		return core.Fault{Code: core.FaultNotFound, Message: "create it, or check the name, the region and the IAM policy"}
	case "AccessDenied", "AuthorizationError", "NotAuthorized", "OptInRequired":
		return core.Fault{Code: core.FaultDenied, Message: "allow this action in the IAM policy"}
	case "KmsAccessDenied", "KmsDisabled", "KmsInvalidKeyUsage", "KmsInvalidState", "KmsNotFound", "KmsOptInRequired":
		return core.Fault{Code: core.FaultDenied, Message: "enable its KMS key, and allow kms:Decrypt and kms:GenerateDataKey"}
	case "RequestThrottled", "Throttled", "Throttling", "KmsThrottled", "KmsThrottling", "OverLimit":
		return core.Fault{Code: core.FaultExhausted, Transient: true, Message: "lower the load, or raise the AWS quota"}
	case "BatchRequestTooLong", "RequestEntityTooLarge":
		return core.Fault{Code: core.FaultTooLarge, Message: "send less, or raise its MaximumMessageSize"}
	case "InvalidMessageContents", "InvalidParameter", "InvalidParameterValue", "ParameterValueInvalid",
		"MessageNotInflight", "ReceiptHandleIsInvalid", "InvalidIdFormat":
		return core.Fault{Code: core.FaultInvalid, Message: "change the message"}
	}
	return core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "if this lasts, check the endpoint and the status of AWS"}
}

// convert returns a plain error if err concerns the whole endpoint, and otherwise a fault.
func (r request) convert(err error) error {
	if cause, ok := errors.AsType[credentialError](err); ok {
		return cause
	}
	if r.attempts.lastStatus == http.StatusRequestEntityTooLarge { // this response has no error code in its body
		return r.fault("RequestEntityTooLarge", "the HTTP request is too long", true)
	}
	inOwnRegion := r.to.region == r.client.region
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		if inOwnRegion && refusesLogin(e.ErrorCode()) {
			refusal := loginError(fmt.Sprintf("AWS refused the credentials: %s: %s; check them and the clock", e.ErrorCode(), firstLine(e.ErrorMessage())))
			r.client.refusal.Store(&refusal)
			return refusal
		}
		return r.fault(e.ErrorCode(), e.ErrorMessage(), !r.attempts.lastUnsure)
	}
	if !errors.Is(err, context.Canceled) {
		r.client.transport.CloseIdleConnections() // the idle connections may be dead too
	}
	fix := "check the network, the region and the endpoint"
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		fix = "correct this machine's clock, or renew the server's certificate"
	}
	text := fmt.Sprintf("no answer from AWS in %s: %v; %s", r.to.region, networkCause(err), fix)
	if inOwnRegion && !r.to.isTopic {
		return errors.New(text)
	}
	return &core.Fault{Code: core.FaultTimeout, Transient: true, Message: text}
}

// fault describes an error that AWS returned for the request or one of its entries. senderFault
// means that AWS definitely refused it, and did not fail partway through.
func (r request) fault(code, message string, senderFault bool) error {
	f := classify(code)
	if f.Code == core.FaultInvalid && exceedsQueueLimit.MatchString(message) {
		f = classify("RequestEntityTooLarge")
	}
	if blamesMessage(&f) && !r.hasEntries {
		f = classify("")
	}
	f.Message = fmt.Sprintf("%s on %s in %s: %s: %s; %s", r.action, r.to.name, r.to.region, code, firstLine(message), f.Message)
	if r.attempts.earlierUnsure || !senderFault && f.Code == core.FaultUnavailable {
		f.Code = core.FaultTimeout
		f.Transient = true
	}
	return &f
}

// firstLine returns the first line of message. In a signature error, later lines quote the session token.
func firstLine(message string) string {
	line, _, _ := strings.Cut(message, "\n")
	return strings.TrimSuffix(line, ".")
}

// networkCause returns the underlying network error, without the SDK's long prefixes.
func networkCause(err error) error {
	if cause, ok := errors.AsType[*url.Error](err); ok {
		return cause
	}
	return err
}

func hasCode(err error, codes ...core.FaultCode) bool {
	f, ok := errors.AsType[*core.Fault](err)
	return ok && slices.Contains(codes, f.Code)
}

func blamesMessage(err error) bool { return hasCode(err, core.FaultInvalid, core.FaultTooLarge) }

// invalid returns the fault for a wrong setting, option or name.
func invalid(path, message, fix string) error {
	return &core.Fault{Code: core.FaultInvalid, Message: Name, Diagnostics: []core.Diagnostic{{Path: path, Message: message, Fix: fix}}}
}
