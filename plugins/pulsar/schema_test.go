// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/schemaregistry"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

type order struct {
	ID      string   `avro:"id" json:"id"`
	Qty     int      `avro:"qty" json:"qty"`
	Cents   int64    `avro:"cents" json:"cents"`
	Note    *string  `avro:"note" json:"note"`
	State   string   `avro:"state" json:"-"` // skipped for JSON, because Python writes an enum's number but Java writes its name
	Tags    []string `avro:"tags" json:"tags"`
	Address address  `avro:"address" json:"address"`
}

type address struct {
	City string `avro:"city" json:"city"`
}

var (
	firstOrder  = order{ID: "first", Qty: 2, Cents: 300}
	secondOrder = order{ID: "second", Qty: 2, Cents: 300}
)

// shop is a service that decodes orders with Pulsar's schemas.
type shop struct {
	*service
	orders chan order
}

func newShop(t *testing.T, o serviceOptions, opts ...schemaregistry.Option) *shop {
	registry, err := schemaregistry.FromTransport(opts...)
	must(t, err)
	o.host = servicetest.New(t, host.WithCodec(registry.Codec()))
	if o.set == nil {
		o.set = func(set *settings.Settings) { set.AdminURL = settings.URL(broker.Broker(t).WebURL()) }
	}
	return &shop{newService(t, o), make(chan order, 100)}
}

func (s *shop) handle(short string, result func(*host.Message[order]) error, rules ...host.Rule) {
	host.Handle(s.subscription(short, settings.SubscribeOptions{}), func(_ context.Context, m *host.Message[order]) error {
		defer func() { s.orders <- m.Value }()
		return result(m)
	}, rules...)
}

func accept(*host.Message[order]) error { return nil }

func (s *shop) expect(want ...order) {
	s.t.Helper()
	for _, w := range want {
		s.Eventually("an order is handled", func() bool { return len(s.orders) > 0 })
		if diff := cmp.Diff(<-s.orders, w); diff != "" {
			s.t.Fatalf("-got +want:\n%s", diff)
		}
	}
}

// python publishes with the official Python client; see testdata/produce.py.
func (s *service) python(short string, kinds ...string) {
	s.t.Helper()
	s.pythonWithClock("+0", short, kinds...)
}

// pythonWithClock is like python, for a producer whose clock has the given offset.
func (s *service) pythonWithClock(offset, short string, kinds ...string) {
	s.t.Helper()
	venv, err := programtest.Install("serializers.sh")
	must(s.t, err)
	args := append([]string{filepath.Join(venv, "bin", "python"), "testdata/produce.py", s.b.URL(), s.topic(short)}, kinds...)
	if offset != "+0" {
		args = append([]string{"faketime", "-m", "--exclude-monotonic", "-f", offset}, args...)
	}
	if out, err := exec.CommandContext(s.t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
		s.t.Fatalf("produce.py: %v\n%s", err, out)
	}
}

// waitForNextSecond ensures that the next producer gets a different schema reference. A reference holds a
// time in whole seconds.
func waitForNextSecond(t *testing.T, after time.Time) {
	waittest.Until(t, "the next second begins", func() bool { return time.Now().Unix() > after.Unix() })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPythonAndJavaRecordsDecodeWithTheWritersSchema(t *testing.T) {
	t.Parallel()
	s := newShop(t, serviceOptions{})
	s.b.CreatePartitioned(s.topic("parts"), 1) // with more partitions, the broker can hang when it registers the first schema twice
	for _, short := range []string{"avro", "json", "parts", "richjson", "AVRO", "JSON"} {
		s.handle(short, accept, s.withDeadLetter(host.MaxAttempts(1))...)
	}
	s.Start()
	for _, format := range []string{"avro", "json"} {
		s.python(format, format+":first", format+":second", format+":first")
		s.expect(firstOrder, secondOrder, firstOrder)
	}
	rich := order{ID: "rich", Qty: 2, Cents: 300, State: "PAID", Tags: []string{"a"}, Address: address{"Oslo"}}
	s.python("parts", "avro:rich")
	s.expect(rich)
	rich.State = ""
	s.python("richjson", "json:rich")
	s.expect(rich)

	pulsarbroker.RunJava(t, "testdata/ProduceOrders.java", s.b.URL(), s.topic(""))
	java := order{ID: "java", Qty: 2, Cents: 300, Tags: []string{"a"}}
	s.Eventually("both are handled", func() bool { return len(s.orders) == 2 })
	a, b := <-s.orders, <-s.orders
	if a.State+b.State != "PAID" {
		t.Errorf("got the states %q and %q, want one PAID", a.State, b.State)
	}
	a.State, b.State = "", ""
	if diff := cmp.Diff([]order{a, b}, []order{java, java}); diff != "" {
		t.Errorf("-got +want:\n%s", diff)
	}
	s.Stop()
}

func TestReadersSchemaAddsDefaultsToPythonsRecords(t *testing.T) {
	t.Parallel()
	const reader = `{"type":"record","name":"Order","fields":[{"name":"id","type":["null","string"]},{"name":"qty","type":["null","int"],"default":1},
		{"name":"state","type":"string","default":"NEW"}]}`
	s := newShop(t, serviceOptions{}, schemaregistry.WithSchema[order](schemaregistry.Avro, reader))
	s.handle("t", accept, s.withDeadLetter(host.MaxAttempts(1))...)
	s.Start()
	s.python("t", "avro:second")
	s.expect(order{ID: "second", Qty: 2, State: "NEW"})
	s.Stop()
}

func TestSchemaSurvivesRetriesDeadLettersExportsAndReplays(t *testing.T) {
	t.Parallel()
	s := newShop(t, serviceOptions{})
	fail := func(*host.Message[order]) error { return errors.New("no") }
	s.handle("t", fail, s.withDeadLetter(host.LocalRetries(), servicetest.QuickBackoff(), host.MaxAttempts(2))...)
	s.handle("q", fail, host.MaxAttempts(1))
	s.Start()
	s.python("t", "avro:second")
	s.expect(secondOrder, secondOrder, secondOrder)

	admin, err := journal.OpenAdmin(s.JournalPath)
	must(t, err)
	defer admin.Close()
	var stored []journal.DeadLetter
	s.Eventually("the dead letter is stored", func() bool {
		stored, err = admin.DeadLetters(t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 1})
		return err == nil && len(stored) == 1
	})
	var export bytes.Buffer
	stored[0].ID = "" // clear the ID, because an import skips letters that the journal already has
	must(t, letterfile.Write(&export, stored[0]))
	_, _, err = letterfile.Import(t.Context(), &export, admin)
	must(t, err)
	_, err = admin.RequestReplay(t.Context(), journal.DeadLetterFilter{}, dlq.ReplayOptions{})
	must(t, err)
	s.expect(secondOrder, secondOrder)
	s.Stop()
}

// This test runs alone, because the plugin uses the cached schema if a busy admin API takes five seconds to answer.
func TestReusedVersionIsNotReadWithTheCachedSchema(t *testing.T) {
	for name, remove := range map[string]func(*shop){
		"topic": func(s *shop) { s.b.Delete(s.topic("t")) },
		"schema": func(s *shop) {
			s.b.Admin(http.MethodDelete, "schemas/public/default/"+s.topic("t")+"/schema?force=true", nil, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, serviceOptions{})
			s.handle("t", func(m *host.Message[order]) error {
				if reference := m.Header(core.SchemaHeader); !strings.Contains(reference, "@0#") {
					t.Errorf("got the reference %q, want version 0 both times", reference)
				}
				return nil
			}, s.withDeadLetter(host.MaxAttempts(1))...)
			s.Start()
			s.python("t", "avro:first")
			s.expect(firstOrder)
			s.awaitBacklog(0)
			handled := time.Now()
			remove(s)
			waitForNextSecond(t, handled)
			s.python("t", "avro:second")
			s.expect(secondOrder)
			s.Stop()
		})
	}
}

func TestDeletedVersionIsNotFound(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	finder := connection(t, s.b, settings.Settings{AdminURL: settings.URL(s.b.WebURL())}, pluginapi.Usage{}).(pluginapi.SchemaFinder)
	wantNotFound := func(reference, text string) {
		t.Helper()
		_, _, err := finder.FindSchema(t.Context(), reference)
		if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != core.FaultNotFound || !strings.Contains(f.Message, text) {
			t.Errorf("%s: got %v, want FaultNotFound with %q", reference, err, text)
		}
	}
	s.python("t", "avro:first")
	name := "public/default/" + s.topic("t")
	wantNotFound(name+"@0#2020-01-01T00:00:00Z", "after the message was published")
	wantNotFound(name+"@1", "deleted")
	wantNotFound(name+"-missing@0", "deleted")
	wantNotFound("public/missing/t@0", "deleted")
	s.python("t", "avro:second")
	wantNotFound(name+"@1#2020-01-01T00:00:00Z", "after the message was published")
	s.b.Admin(http.MethodDelete, "schemas/"+name+"/schema", nil, nil)
	wantNotFound(name+"@0", "deleted")
}

func TestAdminOutageHoldsOnlyMessagesOfANewVersion(t *testing.T) {
	t.Parallel()
	target, err := url.Parse(broker.Broker(t).WebURL())
	must(t, err)
	var down atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.Transport = &http.Transport{DisableKeepAlives: true}
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	defer admin.Close()
	s := newShop(t, serviceOptions{set: func(set *settings.Settings) { set.AdminURL = settings.URL(admin.URL) }})
	s.handle("t", accept, s.withDeadLetter(host.MaxAttempts(1))...)
	s.Start()
	s.python("t", "avro:first")
	s.expect(firstOrder)

	down.Store(true)
	waitForNextSecond(t, time.Now())
	s.python("t", "avro:second", "avro:first")
	s.expect(firstOrder)
	s.awaitLog("messages wait for the schema registry", "admin_url")

	down.Store(false)
	s.expect(secondOrder)
	s.stop(0)
}

func TestProducerWithASlowClockIsDecoded(t *testing.T) {
	t.Parallel()
	s := newShop(t, serviceOptions{})
	s.handle("t", accept, s.withDeadLetter(host.MaxAttempts(1))...)
	s.b.CreateSubscription(s.topic("t"), sub)
	s.pythonWithClock("-2m", "t", "avro:first")
	s.Start()
	s.expect(firstOrder)
	s.pythonWithClock("-2m", "t", "avro:second")
	s.expect(secondOrder)
	s.Stop()
}

func TestNewVersionOfAnOldSchemaDecodesWithAnySlowClock(t *testing.T) {
	t.Parallel()
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		registered := time.Now()
		if strings.HasSuffix(r.URL.Path, "/0") {
			registered = registered.AddDate(0, 0, -1)
		}
		fmt.Fprintf(w, `{"type": "AVRO", "timestamp": %d}`, registered.UnixMilli())
	}))
	defer admin.Close()
	finder := connection(t, broker.Broker(t), settings.Settings{AdminURL: settings.URL(admin.URL)}, pluginapi.Usage{}).(pluginapi.SchemaFinder)
	_, _, err := finder.FindSchema(t.Context(), "public/default/t@1#"+time.Now().Add(-time.Hour).Format(time.RFC3339))
	must(t, err)
}

func TestBacklogOfADeletedSchemaIsNotTakenForASlowClock(t *testing.T) {
	t.Parallel()
	s := newShop(t, serviceOptions{})
	s.handle("t", accept, s.withDeadLetter(host.MaxAttempts(1))...)
	s.b.CreateSubscription(s.topic("t"), sub)
	s.pythonWithClock("-2m", "t", "avro:second")
	s.b.Admin(http.MethodDelete, "schemas/public/default/"+s.topic("t")+"/schema?force=true", nil, nil)
	s.b.Unload(s.topic("t"))
	s.pythonWithClock("-2m", "t", "avro:first")
	s.Start()
	s.expect(firstOrder)
	s.awaitLog("its own schema was deleted")
	s.Stop()
}

func TestAdminURLOfAnotherClusterMakesMessagesWait(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]struct {
		status int
		body   string
	}{
		"without the topic": {http.StatusNotFound, `{"reason": "not found"}`},
		"with its own":      {http.StatusOK, `{"type": "AVRO", "data": "\"int\"", "subscriptions": {"` + sub + `": {"consumers": [{"consumerName": "other"}]}}}`},
	} {
		t.Run(name, func(t *testing.T) {
			admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(answer.status)
				io.WriteString(w, answer.body)
			}))
			defer admin.Close()
			s := newShop(t, serviceOptions{set: func(set *settings.Settings) { set.AdminURL = settings.URL(admin.URL) }})
			s.handle("t", accept, s.withDeadLetter(host.MaxAttempts(1))...)
			s.Start()
			s.python("t", "avro:first")
			s.awaitLog("messages wait for the schema registry", "does not list this service's consumer", "the same cluster")
			s.stop(1)
		})
	}
}

func TestForwardUnderAnotherAvroSchemaIsRefused(t *testing.T) {
	t.Parallel()
	const first = `{"type":"record","name":"Order","fields":[{"name":"id","type":["null","string"]},
		{"name":"qty","type":["null","int"]},{"name":"cents","type":["null","long"]}]}`
	swapped := strings.NewReplacer("qty", "cents", "cents", "qty").Replace(first)
	for name, tt := range map[string]struct {
		admin           bool
		label           string
		forwarded, dead int64
	}{
		"added field":                   {true, first, 2, 1},
		"added field without admin_url": {false, first, 2, 1},
		"swapped fields":                {true, swapped, 0, 3},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, serviceOptions{set: func(set *settings.Settings) {
				if tt.admin {
					set.AdminURL = settings.URL(broker.Broker(t).WebURL())
				}
			}})
			s.b.CreateSubscription(s.topic("next"), sub)
			s.b.CreateSubscription(s.topic("q"), sub)
			next := host.Forward(s.in.To(s.topic("next")), host.ForwardMessageOptions(settings.PublishOptions{Schema: &settings.Schema{Type: "avro", Definition: tt.label}}))
			s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil), s.withDeadLetter(host.MaxAttempts(1), next)...)
			s.Start()
			for _, kind := range []string{"avro:first", "avro:second", "avro:first"} {
				s.python("t", kind)
				s.AwaitRuns(1)
				s.awaitBacklog(0) // keep the messages in separate batches, because the backlog counts a batch as one
			}
			s.awaitLog("consumers would misread it")
			s.b.AwaitBacklog(s.topic("next"), sub, tt.forwarded)
			s.b.AwaitBacklog(s.topic("q"), sub, tt.dead)
			s.Stop()
		})
	}
}

func TestSchemaLookupConforms(t *testing.T) {
	t.Parallel()
	b, report := broker.Broker(t), filepath.Join(t.TempDir(), "report.md")
	plugintest.Run(t, plugintest.Subject{
		Path:        pluginPath(t),
		Settings:    settings.Settings{URL: settings.URL(b.URL()), AdminURL: settings.URL(b.WebURL()), DefaultSubscription: sub},
		SendOptions: settings.PublishOptions{Schema: &settings.Schema{Type: "json", Definition: `{"type":"record","name":"Any","fields":[]}`}},
	}, plugintest.Only(regexp.MustCompile("^schema/")), plugintest.Card(report))
	if text, err := os.ReadFile(report); !strings.Contains(string(text), "**1 passed") {
		t.Errorf("want the case to pass, got %v:\n%s", err, text)
	}
}

func TestWithoutAdminURLMessagesWait(t *testing.T) {
	t.Parallel()
	s := newShop(t, serviceOptions{set: func(*settings.Settings) {}})
	s.handle("t", accept, s.withDeadLetter(host.MaxAttempts(1))...)
	s.Start()
	s.python("t", "avro:first")
	s.awaitLog("messages wait for the schema registry", "admin_url is not set")
	s.stop(1)
}

func TestPropertyCountsOnlyOnItsOwnPayload(t *testing.T) {
	t.Parallel()
	const (
		inherited = "public/default/origin@7"
		record    = `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}`
	)
	s := newService(t, serviceOptions{})
	m := to(s.topic("t"), "\x02")
	m.Message.Headers = core.Headers{{Name: core.SchemaHeader, Value: []byte(inherited)}}
	confirm(t, connection(t, s.b, settings.Settings{}, pluginapi.Usage{}),
		withOptions(t, m, settings.PublishOptions{Schema: &settings.Schema{Type: "avro", Definition: record}}))
	properties := readTopic(t, s.b, s.topic("t"), "first", 1)[0].Properties()
	changed := func() *lib.ProducerMessage {
		return &lib.ProducerMessage{Payload: []byte("\x04"), Properties: maps.Clone(properties)}
	}
	s.put("t", changed())
	s.putWith(lib.ProducerOptions{Schema: lib.NewAvroSchema(record, nil)}, "t", changed())

	got := readTopic(t, s.b, s.topic("t"), sub, 3)
	for i, want := range []string{inherited, "", "public/default/" + s.topic("t") + "@0"} {
		m := decode(t, got[i]).Message
		if reference, _, _ := strings.Cut(m.Headers.Value(core.SchemaHeader), "#"); reference != want {
			t.Errorf("message %d has the reference %q, want %q", i, reference, want)
		}
		if bare := (core.Message{Payload: m.Payload}); m.ID() != bare.ID() || len(m.Headers) > 1 {
			t.Errorf("message %d has the headers %v, want only the reference, and no effect on its ID", i, m.Headers)
		}
	}
}

func TestForwardAtTheSizeLimitIsSentWithoutItsSchemaAndLogged(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{set: func(set *settings.Settings) { set.MaxMessageSize = 1024 }})
	s.Handle(s.subscription("t", settings.SubscribeOptions{}), servicetest.Always(nil), host.Forward(s.in.To(s.topic("next"))))
	s.Start()
	m := to(s.topic("t"), strings.Repeat("x", 450)) // the message fits the limit until the plugin adds the schema checksum
	m.Message.Headers = core.Headers{{Name: core.SchemaHeader, Value: []byte("public/default/origin@7")}}
	confirm(t, connection(t, s.b, settings.Settings{}, pluginapi.Usage{}), m)

	if got := decode(t, readTopic(t, s.b, s.topic("next"), sub, 1)[0]).Message; len(got.Payload) != 450 || got.Headers.Has(core.SchemaHeader) {
		t.Errorf("got %d bytes with the headers %v, want 450 without the schema", len(got.Payload), got.Headers)
	}
	s.awaitLog("without its schema header", "raise max_message_size")
	s.AwaitRuns(1)
	s.Stop()
}
