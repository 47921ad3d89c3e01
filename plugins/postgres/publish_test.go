// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestSQLPublishDeliversPayloadsAndHeaders(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	f.db.exec("RESET search_path; SET bytea_output = escape")
	for _, c := range []struct {
		arguments string
		values    []any
		want      string
	}{
		{`'t', 'grüße \x00'`, nil, `t grüße \x00`},
		{`'t', ''`, nil, "t "},
		{`'t', '{"b":1,"a":2}'::json`, nil, `t {"b":1,"a":2}`},
		{`'t', jsonb_build_object('a', 1)`, nil, `t {"a": 1}`},
		{`'t', '\x00ff'::bytea`, nil, "t \x00\xff"},
		{`$1, $2, key => $3`, []any{"t", "bound", "k"}, "t bound partition-key=k"},
		{`'t', $1::bytea`, []any{[]byte{0, 0xff}}, "t \x00\xff"},
		{`'t', $1::jsonb, headers => $2`, []any{[]int{1}, map[string]any{"a": `"\,{ü`, "b": 1, "c": ""}}, `t [1] a="\,{ü b=1 c=`},
		{`'t', 'x', 'new', '{"partition-key": "old"}'`, nil, "t x partition-key=new"},
		{`'t', 'x', NULL, NULL, NULL, NULL`, nil, "t x"},
		{`'t'::name, 'x', 'k'::name`, nil, "t x partition-key=k"},
		{`'t', 'x', 7, '{"a": 1}'`, nil, "t x a=1 partition-key=7"},
		{`'t', 'x', key => 7::bigint, headers => json_build_object('a', 1)`, nil, "t x a=1 partition-key=7"},
		{`'t', 'x', headers => json_build_object('a', 1)`, nil, "t x a=1"},
		{`'t', 'x', md5('')::uuid, jsonb_build_object('a', 1)`, nil, "t x a=1 partition-key=d41d8cd9-8f00-b204-e980-0998ecf8427e"},
	} {
		f.db.exec("SELECT longshore_queue.publish("+c.arguments+")", c.values...)
		got := sub.take(1)
		servicetest.Expect(t, c.arguments, servicetest.Texts(got), c.want)
		sub.ack(got)
	}
}

// Depending on the client library, a string parameter arrives as text, as varchar or without a type.
func TestSQLPublishResolvesForEveryMixOfTypes(t *testing.T) {
	f := newFixture(t)
	calls := 0
	for _, start := range []string{"publish(%s, 'x'", "publish(%s, 'x'::bytea", "publish_bytes(%s, 'x'"} {
		for _, topic := range []string{"'t'", "'t'::text", "'t'::varchar"} {
			for _, key := range []string{"", ", key => NULL", ", key => '7'", ", key => '7'::text", ", key => '7'::varchar", ", key => 7"} {
				for _, headers := range []string{"", ", headers => NULL", ", headers => '{}'", ", headers => '{}'::json", ", headers => '{}'::jsonb"} {
					f.db.exec("SELECT " + fmt.Sprintf(start, topic) + key + headers + ")")
					calls++
				}
			}
		}
	}
	f.db.expectRows("SELECT count(*), count(DISTINCT key) FROM messages WHERE payload = 'x'", fmt.Sprintf("(%d,1)", calls))
}

func TestPythonAndNodePublishBoundBytes(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	venv, err := programtest.Install("serializers.sh")
	check(t, err)
	modules, err := programtest.Install("web.sh")
	check(t, err)
	f.editURL(func(u *url.URL) { u.RawQuery = "" })
	for program, script := range map[string]string{filepath.Join(venv, "bin", "python"): "publish.py", "node": "publish.mjs"} {
		cmd := exec.CommandContext(t.Context(), program, filepath.Join("testdata", script), f.url())
		cmd.Env = append(cmd.Environ(), "NODE_PATH="+modules)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		got := sub.take(3)
		servicetest.Expect(t, script, servicetest.Texts(got),
			"t \x08\x96\x01 type=paid partition-key=7", "t uuid type=paid partition-key=00000000-0000-0000-0000-000000000001", "t none")
		sub.ack(got)
	}
}

func TestSQLAndThePluginAgreeOnKeys(t *testing.T) {
	f := newFixture(t)
	f.db.exec(`SELECT publish('t', '1', 'ü'), publish('t', '2', headers => '{"Partition-Key": "ü"}')`)
	f.publish(f.connect(), servicetest.Message("t", "3", "partition-key", "other", "PARTITION-KEY", "ü"))
	f.db.expectRows("SELECT count(key), count(DISTINCT key) FROM messages", "(3,1)")
}

func TestSQLPublishRefusesBadInput(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct{ arguments, code, text string }{
		{`NULL, 'x'`, "22023", "invalid topic name"},
		{`'', 'x'`, "22023", `invalid topic name ""`},
		{`E'a\nb', 'x'`, "22023", `invalid topic name "a\nb"`},
		{`repeat('ü', 128), 'x'`, "22023", "use 1 to 255 bytes"},
		{`'t', NULL`, "22004", "the payload is NULL"},
		{`'t', 'x', headers => '[]'`, "22023", "not a JSON object"},
		{`'t', 'x', headers => '{"a": null}'`, "22023", `the header "a" has no name or a null value`},
		{`'t', 'x', headers => '{"": "a"}'`, "22023", `the header "" has no name`},
		{`'t', repeat('x', 16 << 20), headers => '{"a": ""}'`, "54000", "16777217 bytes, above the limit of 16777216"},
	} {
		f.db.expectError("SELECT publish("+c.arguments+")", c.code, c.text)
	}
	f.expectStored()
}

func TestSQLPublishFollowsItsTransaction(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
		// Each transaction publishes after the other has taken its snapshot.
		first, second := f.newClient(), f.newClient()
		first.exec("BEGIN; SELECT publish('t', 'rolled back', dedup_id => '" + level + "'); ROLLBACK")
		first.exec("BEGIN ISOLATION LEVEL " + level + "; SELECT")
		second.exec("BEGIN ISOLATION LEVEL " + level + "; SELECT")
		first.exec("SELECT publish('t', 'late', dedup_id => $1)", level)
		second.exec("SELECT publish('t', 'early', dedup_id => 'other " + level + "'); COMMIT")
		sub.ack(sub.expect("early"))
		first.exec("COMMIT")
		sub.ack(sub.expect("late"))
	}
	f.expectStored()
}

func TestPreparedTransactionPublishesWithoutANotification(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	f.db.exec("BEGIN; SELECT publish('t', 'prepared', notify => false); PREPARE TRANSACTION 'publish'")
	f.produce("other")
	sub.expect("other")
	f.db.exec("COMMIT PREPARED 'publish'")
	sub.expect("prepared")
}

func TestPublishesNotifyTheirTopic(t *testing.T) {
	f := newFixture(t)
	f.db.exec("LISTEN longshore_queue")
	f.newClient().exec("SELECT publish('sql', '')")
	f.publish(f.connect(), message(""))
	for _, want := range []string{"sql", "t"} {
		ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
		n, err := f.db.conn.WaitForNotification(ctx)
		cancel()
		if err != nil || n.Payload != want {
			t.Fatalf("got %v, %v, want a notification for %s", n, err, want)
		}
	}
}

// NOTIFY serializes commits in PostgreSQL, so concurrent publishers must not all send one.
func TestOnlyOneConcurrentPublisherNotifiesWhateverItsTopic(t *testing.T) {
	f := newFixture(t)
	began := time.Now()
	const publishers = 12
	for i := range publishers {
		f.newClient().exec(fmt.Sprintf("BEGIN; SELECT publish('topic %d', '')", i))
	}
	seconds := int(time.Since(began)/time.Second) + 2 // the notification lock changes every second, so allow one notifier per second
	const locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())"
	if got := value[int](f.db, locks); got < 1 || got > seconds {
		t.Errorf("%d of %d publishers notify, want 1 to %d", got, publishers, seconds)
	}
}

func TestOpenTransactionBlocksNothing(t *testing.T) {
	f := newFixture(t)
	f.newClient().exec("BEGIN; SELECT publish('t', 'before the group', 'k', dedup_id => 'a')")
	f.db.exec("SET lock_timeout = '1min'; SELECT create_group('t', 'g')")
	f.newClient().exec("BEGIN; SELECT publish('t', 'after the group', 'k', dedup_id => 'b')")
	f.roundTrip(f.connect())
	f.db.exec("SELECT create_group('t', 'h'), publish('t', '', 'k', dedup_id => 'c'), remove_group('t', 'h'), sweep('epoch')")
}

func withDedupID(payload, id string) pluginapi.Outgoing {
	m := message(payload)
	m.DedupID = id
	return m
}

func TestDuplicatesAreConfirmedButNotStored(t *testing.T) {
	f := newFixture(t)
	f.db.expectRows(`SELECT publish('t', '1', dedup_id => 'a'), publish('t', 'duplicate', dedup_id => 'a'),
		publish('other topic', '2', dedup_id => 'a'), publish('t', '3', dedup_id => ''), publish('t', '4', dedup_id => '')`, "(t,f,t,t,t)")
	f.publish(f.connect(), withDedupID("duplicate", "a"), withDedupID("5", "b"), message("6"), withDedupID("duplicate", "b"), message("7"))
	f.expectStored("1", "2", "3", "4", "5", "6", "7")
}

func TestDeduplicationIDsExpire(t *testing.T) {
	f := newFixture(t)
	const publish = "SELECT publish('t', '', dedup_id => 'reused')"
	f.db.exec("SELECT publish('t', '', dedup_id => 'swept');" + publish)
	f.db.exec("UPDATE dedup_ids SET expires_at = expires_at - interval '10 minutes'")
	f.db.expectRows(publish, "(t)")
	f.db.expectRows("SELECT more FROM sweep('epoch')", "(f)")
	f.db.expectRows("SELECT count(*) FROM dedup_ids", "(1)")
	f.db.expectRows(publish, "(f)")
}

func TestPublishThatWaitsForALockIsRefusedAndBreaksItsChain(t *testing.T) {
	f := newFixture(t)
	conn := f.connect()
	f.db.exec("BEGIN; SELECT publish('t', 'open', dedup_id => 'a')")
	first, second := withDedupID("first", "a"), message("second")
	first.Chain, second.Chain, second.ChainIndex = 1, 1, 1
	expectReceipt(t, f.startPublish(conn, first), pluginapi.ReceiptRefused, "end the transaction that holds a lock")
	expectReceipt(t, f.startPublish(conn, second), pluginapi.ReceiptRefused, "an earlier message of the chain")
	f.db.exec("ROLLBACK")
	f.publish(conn, first, second)
	f.expectStored("first", "second")
}

func TestAbortEndsRunningAndQueuedPublishes(t *testing.T) {
	const withPayload = 1
	f := newFixture(t)
	running := make(chan struct{}, 1)
	var proxy *tcpproxy.Proxy
	f.editURL(func(u *url.URL) {
		proxy = tcpproxy.Start(t, u.Host, func(from *bufio.Reader, address string) ([]byte, int, error) {
			packet, kind, err := tcpproxy.Chunks(from, address)
			if bytes.Contains(packet, []byte("lost on the way")) {
				running <- struct{}{}
				kind = withPayload
			}
			return packet, kind, err
		})
		u.Host = proxy.Address()
	})
	conn := f.connect()
	proxy.Drop(tcpproxy.ToServer, withPayload, 1)
	first := f.startPublish(conn, message("lost on the way"))
	waittest.Receive(t, running)
	second := f.startPublish(conn, message("queued"))
	check(t, conn.(pluginapi.PublishAborter).AbortPublishes(t.Context()))
	expectReceipt(t, first, pluginapi.ReceiptUnknown, "may have been stored")
	expectReceipt(t, second, pluginapi.ReceiptRefused, "aborted")
	f.publish(conn, message("later"))
	f.expectStored("later")
}

func expectReceipt(t *testing.T, receipt <-chan pluginapi.Receipt, status pluginapi.ReceiptStatus, text string) {
	t.Helper()
	if r := waittest.Receive(t, receipt); r.Status != status || !r.Fault.Transient || !strings.Contains(r.Fault.Message, text) {
		t.Fatalf("got the status %v and %v, want %v and a transient fault with %q", r.Status, r.Fault, status, text)
	}
}

func TestSQLPublishLimitsItsHeaders(t *testing.T) {
	f := newFixture(t)
	const publish = "SELECT publish('t', 'x', headers => jsonb_object_agg(i, i)) FROM generate_series"
	f.db.exec(publish + "(1, 1000) i")
	f.db.expectError(publish+"(1, 1001) i", "54000", "over 1000 headers")
}
