// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/format/formattest"
	"github.com/longshore-go/longshore/plugins/file/settings"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

// service is a host that runs the file plugin, by default in a separate process.
type service struct {
	*servicetest.Service
	t    *testing.T
	in   *host.Endpoint
	path string

	publishers map[string]*host.Publisher[core.Message]
}

// pluginPath returns the path of the plugin binary.
func pluginPath(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/file/longshore-transport-file")
}

// newService returns a host without handlers. If the settings have no path, it uses a
// new one.
func newService(t *testing.T, set settings.Settings, opts ...host.Option) *service {
	t.Helper()
	return newServiceOn(t, servicetest.New(t, opts...), asProcess(t), set)
}

// newLossyService is like newService, for a test of the rules of a lossy subscription without a journal.
func newLossyService(t *testing.T, set settings.Settings) *service {
	t.Helper()
	return newServiceOn(t, servicetest.NewLossy(t), asProcess(t), set)
}

// successor returns the service that replaces s after a restart.
func (s *service) successor() *service {
	s.t.Helper()
	return newServiceOn(s.t, s.Successor(), asProcess(s.t), settings.Settings{Path: s.path})
}

func asProcess(t *testing.T) host.Plugin { return host.Plugin{Name: "file", Path: pluginPath(t)} }

// newServiceOn is like newService, but uses the given host and plugin.
func newServiceOn(t *testing.T, h *servicetest.Service, plugin host.Plugin, set settings.Settings) *service {
	t.Helper()
	if set.Path == "" {
		set.Path = newPath(t)
	}
	s := &service{
		Service: h, t: t, path: set.Path,
		publishers: map[string]*host.Publisher[core.Message]{},
	}
	s.in = s.Endpoint("in", plugin, set)
	return s
}

// publishes creates a publisher for each key, for use by the method put.
func (s *service) publishes(keys ...string) {
	for _, k := range keys {
		s.publishers[k] = host.To[core.Message](s.Host, s.in.To(k))
	}
}

// read declares a subscription.
func (s *service) read(name string, o settings.Subscription) *host.Subscription {
	return s.in.Subscription(name, host.Options(o))
}

// prefetch declares a subscription with a fixed window of 1024, so that a small file is delivered at once.
func (s *service) prefetch(name string, o settings.Subscription) *host.Subscription {
	return s.in.Subscription(name, host.Options(o), host.Window(1024, 0))
}

// put publishes a payload and checks that it is confirmed.
func (s *service) put(key, payload string, headers ...string) {
	s.t.Helper()
	m := core.Message{Payload: []byte(payload), Headers: servicetest.Headers(headers...)}
	if _, err := s.publishers[key].Publish(s.t.Context(), m); err != nil {
		s.t.Fatalf("publish %s: %v\n%s", payload, err, s.Log)
	}
}

// stop stops the host and returns the file's contents.
func (s *service) stop() []string {
	s.t.Helper()
	s.Stop()
	return contents(s.t, s.path)
}

// ended waits for the host to finish without an error, and returns the file's contents.
func (s *service) ended() []string {
	s.t.Helper()
	s.ExpectCleanExit()
	s.NoMoreRuns()
	return contents(s.t, s.path)
}

// contents reads a file independently of the plugin. It formats each record as "key
// payload header=value ..." and an end mark as "END". It omits the priming record and
// checks that sequences are in order.
func contents(t *testing.T, path string) []string {
	t.Helper()
	b := filetest.Read(t, path)
	h, err := format.ParseHeader(b)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	p := format.Parser{Interval: h.Interval}
	numbers := map[string]uint64{}
	for off := format.HeaderSize; off < len(b); {
		var r format.Record
		n, err := p.Next(b[off:], int64(off), &r)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		off += n
		switch key := string(r.Key); {
		case r.IsEnd():
			got = append(got, "END")
		case key == format.PrimeKey:
		default:
			numbers[key]++
			if r.Sequence != numbers[key] {
				t.Errorf("record %d of %s has the number %d", numbers[key], key, r.Sequence)
			}
			got = append(got, formatRecord(t, &r))
		}
	}
	return got
}

func formatRecord(t *testing.T, r *format.Record) string {
	headers, payload, err := envelope.Decode(r.Payload)
	if err != nil {
		t.Error(err)
	}
	return servicetest.Text(string(r.Key), payload, headers)
}

// copied formats a retry copy in the same way as the function contents.
func copied(key, payload string, sequence, count int) string {
	return fmt.Sprintf("%s %s stream-sequence=%d x-ruststream-retry-count=%d", key, payload, sequence, count)
}

// fileWith writes a file in RustStream's format and returns its path. Each record is given as "key payload".
func fileWith(t testing.TB, records ...string) string {
	t.Helper()
	b := formattest.New(format.DefaultInterval)
	b.Prime()
	for _, r := range records {
		key, payload, _ := strings.Cut(r, " ")
		b.Add(key, payload)
	}
	path := newPath(t)
	filetest.Write(t, path, b.Bytes)
	return path
}

// sorted sorts strings, for results that have no defined order.
func sorted(texts []string) []string {
	slices.Sort(texts)
	return texts
}
