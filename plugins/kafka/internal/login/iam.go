// SPDX-License-Identifier: Apache-2.0

package login

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/longshore-go/longshore/pluginapi"
)

// IAMSource gets AWS credentials. The expiry is zero if it is unknown. Errors are of type [*Error].
type IAMSource func(context.Context) (auth aws.Auth, expiry time.Time, err error)

// Transport is the Kafka transport. Package mskiam adds IAM through it, so that package kafka need
// not import the AWS SDK.
type Transport interface {
	pluginapi.Transport
	WithIAM(IAMSource) pluginapi.Transport
}

// iamMechanism implements the SASL mechanism AWS_MSK_IAM.
type iamMechanism struct{ credentials *cache[aws.Auth] }

func newIAM(source IAMSource, log *slog.Logger) Login {
	return Login{
		Mechanism: iamMechanism{newCache(log, source)},
		Fix:       "check the AWS credentials, and that their policy allows kafka-cluster:Connect",
	}
}

func (iamMechanism) Name() string { return "AWS_MSK_IAM" }

func (m iamMechanism) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	auth, err := m.credentials.get(ctx, false)
	if err != nil {
		return nil, nil, err
	}
	session, first, err := auth.AsManagedStreamingIAMMechanism().Authenticate(ctx, host)
	if err != nil { // no region could be derived from the broker's host name
		return nil, nil, &Error{Message: "sign the IAM login: " + err.Error() + "; set AWS_REGION", Denied: true}
	}
	return session, first, nil
}
