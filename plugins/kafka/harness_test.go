// SPDX-License-Identifier: Apache-2.0

//go:build integration

package kafka_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

const defaultPartitions = 3

var (
	security kafkabroker.Security
	broker   = daemon.Shared{Setup: kafkabroker.Config{
		Partitions: defaultPartitions, Security: &security,
		// No test restarts this broker. With a short session, a busy machine makes its controller fence it.
		Properties: []string{"broker.session.timeout.ms=120000"},
	}.Setup}
)

func TestMain(m *testing.M) {
	// The tests mostly wait for the broker, so more of them can run at once than there are cores.
	os.Args = slices.Insert(os.Args, 1, "-test.parallel=16")
	os.Exit(leaktest.Run(m, broker.Close))
}

// fixture holds a test's topic, a group of the same name, and a plain Kafka client to inspect them.
type fixture struct {
	*testing.T
	ctx      context.Context //nolint:containedctx // the timeout for every wait in the test
	name     string
	settings settings.Settings
	client   *kgo.Client
	admin    *kadm.Client
}

// setup starts a parallel test on the shared broker. With 0 partitions, it creates no topic.
func setup(t *testing.T, partitions int32) *fixture {
	t.Helper()
	t.Parallel()
	return setupOn(t, broker.Server(t), partitions)
}

func setupOn(t *testing.T, server *daemon.Server, partitions int32) *fixture {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*waittest.Timeout) // two thirds are for a broker's restart
	t.Cleanup(cancel)
	f := &fixture{T: t, ctx: ctx, name: rand.Text(), settings: settings.Settings{Brokers: server.URL}}
	f.client = f.newClient()
	f.admin = kadm.NewClient(f.client)
	if partitions > 0 {
		f.create(f.name, partitions, nil)
	}
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) newClient(options ...kgo.Opt) *kgo.Client {
	f.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(f.settings.Brokers), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DefaultProduceTopic(f.name), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1), kgo.DisableClientMetrics())...)
	f.must(err)
	f.Cleanup(client.Close)
	return client
}

func (f *fixture) create(topic string, partitions int32, config map[string]*string) {
	f.Helper()
	_, err := f.admin.CreateTopic(f.ctx, partitions, 1, config, topic)
	f.must(err)
	f.awaitPartitions(topic, int(partitions))
}

func (f *fixture) awaitPartitions(topic string, n int) {
	f.Helper()
	waittest.Until(f, "the partitions have leaders", func() bool {
		ends, err := f.admin.ListEndOffsets(f.ctx, topic)
		return err == nil && ends.Error() == nil && len(ends[topic]) == n
	})
}

func (f *fixture) produce(partition int32, values ...string) {
	f.Helper()
	f.produceWith(f.client, partition, values...)
}

func (f *fixture) produceWith(client *kgo.Client, partition int32, values ...string) {
	f.Helper()
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Partition: partition, Value: []byte(v)})
	}
	f.must(client.ProduceSync(f.ctx, records...).FirstErr())
}

// records reads the first n records of the topic with a plain Kafka client.
func (f *fixture) records(n int) (records []*kgo.Record) {
	f.Helper()
	client := f.newClient(kgo.ConsumeTopics(f.name))
	for len(records) < n {
		fetches := client.PollFetches(f.ctx)
		f.must(fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

// committed returns the group's committed offset for a partition, or -1 if there is none.
func (f *fixture) committed(partition int32) int64 {
	commits, _ := f.admin.FetchOffsets(f.ctx, f.name) // fails if the group does not exist yet
	if commit, ok := commits.Lookup(f.name, partition); ok {
		return commit.At
	}
	return -1
}

func (f *fixture) awaitCommit(partition int32, offset int64) {
	f.Helper()
	waittest.Until(f, fmt.Sprint("the commit is ", offset), func() bool { return f.committed(partition) == offset })
}

func (f *fixture) group() kadm.DescribedGroup {
	f.Helper()
	groups, err := f.admin.DescribeGroups(f.ctx, f.name)
	f.must(err)
	return groups[f.name]
}

// expectFault checks that err is a fault with the given code, and that its message contains fix.
func (f *fixture) expectFault(err error, code core.FaultCode, fix string) {
	f.Helper()
	if fault, ok := errors.AsType[*core.Fault](err); !ok || fault == nil || fault.Code != code || !strings.Contains(err.Error(), fix) {
		f.Errorf("got %v, want a fault %v with %q", err, code, fix)
	}
}

// service returns a host and a Kafka endpoint with the fixture's settings.
func (f *fixture) service() (*servicetest.Service, *host.Endpoint) {
	s := servicetest.New(f.T)
	return s, s.Endpoint("in", host.Plugin{InProcess: kafka.New()}, f.settings)
}

// inGroup declares a subscription to topic, in a consumer group that is named after the topic.
func inGroup(e *host.Endpoint, topic string) *host.Subscription {
	return e.Subscription(topic, host.Options(settings.SubscribeOptions{Group: topic}))
}

// endpoint is an open connection of the transport under test.
type endpoint struct {
	*fixture
	conn pluginapi.Conn
	log  *logtest.Log
	link atomic.Pointer[pluginapi.LinkState]
	next uint32 // the id of the next subscription
}

func (f *fixture) tryConnect(set settings.Settings, resume []byte) (*endpoint, error) {
	e := &endpoint{fixture: f, log: new(logtest.Log)}
	var err error
	if e.conn, err = servicetest.Configure(f, kafka.New(), set, nil, e.log).Connect(f.ctx, resume); err != nil {
		return nil, err
	}
	e.conn.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) { e.link.Store(&s) })
	f.Cleanup(func() { _, _ = e.conn.Close(f.ctx) })
	return e, nil
}

func (f *fixture) connect() *endpoint {
	f.Helper()
	e, err := f.tryConnect(f.settings, nil)
	f.must(err)
	return e
}

func (e *endpoint) awaitDown(reason string) {
	e.Helper()
	waittest.Until(e, "health says "+reason, func() bool { s := e.link.Load(); return !s.Up && strings.Contains(s.Reason, reason) })
}

func (e *endpoint) awaitUp() {
	e.Helper()
	waittest.Until(e, "the endpoint is up", func() bool { return e.link.Load().Up })
}

func (e *endpoint) awaitLog(words ...string) {
	e.Helper()
	waittest.Until(e, fmt.Sprint("the log has ", words), func() bool { return len(e.log.Lines(words...)) > 0 })
}

func (e *endpoint) send(msgs ...pluginapi.Outgoing) []pluginapi.Receipt {
	e.Helper()
	return servicetest.Publish(e.ctx, e, e.conn, msgs...)
}

func (e *endpoint) publish(msgs ...pluginapi.Outgoing) {
	e.Helper()
	for _, r := range e.send(msgs...) {
		if r.Status != pluginapi.ReceiptConfirmed {
			e.Fatalf("got the receipt %v: %v", r.Status, r.Fault)
		}
	}
}

// reader is a subscription that buffers its deliveries and Void notices until the test reads them.
type reader struct {
	*endpoint
	sub        pluginapi.Subscription
	close      func()
	deliveries []pluginapi.Delivery
	voids      []pluginapi.Void
}

// trySubscribe subscribes to topic. It uses the fixture's group, unless the subscription is
// temporary.
func (e *endpoint) trySubscribe(topic string, o settings.SubscribeOptions) (*reader, error) {
	if !o.Temporary {
		o.Group = e.name
	}
	options, err := pluginapi.EncodeOptions(o)
	e.must(err)
	r := &reader{endpoint: e}
	e.next++
	if r.sub, err = e.conn.Subscribe(e.ctx, pluginapi.Registration{ID: e.next, Name: topic, Options: options}); err != nil {
		return nil, err
	}
	r.close = sync.OnceFunc(func() { _ = r.sub.Close(e.ctx) })
	e.Cleanup(r.close)
	return r, nil
}

func (e *endpoint) subscribeWith(o settings.SubscribeOptions) *reader {
	e.Helper()
	joins := len(e.log.Lines("joined the group"))
	r, err := e.trySubscribe(e.name, o)
	e.must(err)
	waittest.Until(e, "the member has joined", func() bool { return o.Temporary || len(e.log.Lines("joined the group")) > joins })
	return r
}

func (e *endpoint) subscribe() *reader {
	e.Helper()
	return e.subscribeWith(settings.SubscribeOptions{})
}

func (r *reader) receive() {
	r.Helper()
	b, err := r.sub.Receive(r.ctx, servicetest.AmpleRoom)
	if err != nil {
		r.Fatalf("receive: %v\n%s", err, r.log)
	}
	r.deliveries, r.voids = append(r.deliveries, b.Deliveries...), append(r.voids, b.Voids...)
}

func (r *reader) take(n int) (ds []pluginapi.Delivery) {
	r.Helper()
	for len(r.deliveries) < n {
		r.receive()
	}
	ds, r.deliveries = r.deliveries[:n], r.deliveries[n:]
	return ds
}

// expect takes the next deliveries, sorts them by partition and checks their payloads.
func (r *reader) expect(payloads ...string) []pluginapi.Delivery {
	r.Helper()
	ds := r.take(len(payloads))
	slices.SortStableFunc(ds, func(a, b pluginapi.Delivery) int { return strings.Compare(a.Scope, b.Scope) })
	servicetest.Expect(r, "payloads", servicetest.Payloads(ds), payloads...)
	return ds
}

func (r *reader) awaitVoid() pluginapi.Void {
	r.Helper()
	for len(r.voids) == 0 {
		r.receive()
	}
	return r.voids[0]
}

func (r *reader) ack(ds ...pluginapi.Delivery) {
	for _, d := range ds {
		r.sub.Settle(r.ctx, []pluginapi.Verdict{{Handle: d.Handle, Kind: core.VerdictAck}})
	}
}

func (r *reader) seek(to pluginapi.Position) error {
	r.deliveries = nil
	return r.sub.(pluginapi.Seeker).Seek(r.ctx, to)
}
