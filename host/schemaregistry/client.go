// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
)

// client calls the registry. Each method lists the error codes that are definite, such as "not found".
// Any other failure counts as an outage, because a wrong URL or expired login is not a message's fault.
type client struct{ api *sr.Client }

// refusalError is a definite rejection by the registry, as opposed to an outage.
type refusalError struct {
	status  int
	message string
}

func newClient(addresses string, hc http.Client, login sr.ClientOpt) (*client, error) {
	// These errors omit the URL, which may contain a password.
	if strings.ContainsAny(addresses, "@?#") {
		return nil, errors.New("the URL has a login, query or fragment; remove it, and log in with WithBasicAuth or WithBearerToken")
	}
	var urls []string
	for address := range strings.SplitSeq(addresses, ",") {
		u, err := url.Parse(strings.TrimSpace(address))
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
			return nil, errors.New("invalid URL; give an address such as http://localhost:8081, or several with commas between them")
		}
		urls = append(urls, u.String())
	}
	hc.Transport = &transport{next: cmp.Or(hc.Transport, http.DefaultTransport), timeout: cmp.Or(hc.Timeout, defaultTimeout)}
	hc.Timeout = 0
	opts := []sr.ClientOpt{sr.URLs(urls...), sr.HTTPClient(&hc), sr.UserAgent("longshore")}
	if login != nil {
		opts = append(opts, login)
	}
	api, err := sr.NewClient(opts...)
	return &client{api}, err
}

// byID fetches a schema by its ID in a registry context. The result's Subject is that context.
func (c *client) byID(ctx context.Context, id int, inContext string) (sr.SubjectSchema, error) {
	s, err := c.api.SchemaByID(sr.WithParams(ctx, sr.Subject(inContext)), id)
	return checked(sr.SubjectSchema{Schema: s}, inContext, classify(err, sr.ErrSchemaNotFound))
}

// byGUID is like byID. A GUID is unique across contexts, but the schema's references may need a context.
func (c *client) byGUID(ctx context.Context, guid, inContext string) (sr.SubjectSchema, error) {
	s, err := c.api.SchemaByGUID(ctx, guid)
	return checked(s, cmp.Or(s.Subject, inContext), classify(err, sr.ErrSchemaNotFound))
}

func (c *client) byVersion(ctx context.Context, subject string, version int) (sr.SubjectSchema, error) {
	s, err := c.api.SchemaByVersion(ctx, subject, version)
	return checked(s, subject, classify(err, sr.ErrSubjectNotFound, sr.ErrVersionNotFound))
}

// versions returns a subject's versions, newest first.
func (c *client) versions(ctx context.Context, subject string) ([]int, error) {
	versions, err := c.api.SubjectVersions(ctx, subject)
	if err != nil {
		return nil, classify(err, sr.ErrSubjectNotFound)
	}
	slices.Sort(versions)
	slices.Reverse(versions)
	return versions, nil
}

func (c *client) lookup(ctx context.Context, subject string, s sr.Schema) (sr.SubjectSchema, error) {
	found, err := c.api.LookupSchema(ctx, subject, s)
	return checked(found, subject, classify(err, sr.ErrSubjectNotFound, sr.ErrSchemaNotFound))
}

// register adds s to the subject if it is new, and returns it as the registry stores it.
func (c *client) register(ctx context.Context, subject string, s sr.Schema) (sr.SubjectSchema, error) {
	const assigned = -1 // the registry chooses the ID and the version
	if _, err := c.api.RegisterSchema(ctx, subject, s, assigned, assigned); err != nil {
		return sr.SubjectSchema{}, classify(err)
	}
	found, err := c.lookup(ctx, subject, s)
	if notFound(err) {
		return found, unavailable(errors.New("the new schema has not reached all of its replicas"))
	}
	return found, err
}

// checked validates the response to a schema request, and sets its subject.
func checked(s sr.SubjectSchema, subject string, err error) (sr.SubjectSchema, error) {
	switch {
	case err != nil:
		return sr.SubjectSchema{}, err
	case s.Schema.Schema == "":
		return s, unavailable(errors.New("the response has no schema; check the URL"))
	case len(s.Schema.Schema) > maxSchemaBytes:
		return s, errTooLarge
	}
	s.Subject = subject
	return s, nil
}

func classify(err error, answers ...*sr.Error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, errTooLarge) {
		return errTooLarge
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		return unavailable(request) // the outer error repeats the URL
	}
	response, ok := errors.AsType[*sr.ResponseError](err)
	if !ok {
		return unavailable(err)
	}
	status := response.StatusCode
	// The error code for a rejected schema differs between registries and their versions.
	refusesSchema := response.Method == http.MethodPost && bytes.Contains(response.Raw, []byte(`"error_code"`)) &&
		(status == http.StatusConflict || status == http.StatusUnprocessableEntity)
	if refusesSchema || slices.Contains(answers, response.SchemaError()) {
		return &refusalError{status, errtext.OneLine(response.Message, errtext.Long)}
	}
	fix := "check the URL and the registry"
	if status == http.StatusUnauthorized || status == http.StatusForbidden {
		fix = "check the login and its permissions"
	}
	// Omit the body, because a proxy's error page may repeat the request's credentials.
	return unavailable(fmt.Errorf("%s answered %d %s; %s", response.URL, status, http.StatusText(status), fix))
}

func (e *refusalError) Error() string { return "the registry answered: " + e.message }

func notFound(err error) bool {
	refusal, ok := errors.AsType[*refusalError](err)
	return ok && refusal.status == http.StatusNotFound
}

func unavailable(cause error) error { return fmt.Errorf("%w: %w", schemacodec.ErrUnavailable, cause) }
