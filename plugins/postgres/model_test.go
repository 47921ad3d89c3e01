// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
)

// modelLease is the lease duration. The model advances time in whole hours, so real time does not matter.
const modelLease = 2 * time.Hour

// modelMessage is the expected state of one message.
type modelMessage struct {
	number  int
	key     string
	delayed bool
	// These record the order of events, as values of the counter model.events. 0 means not yet.
	published, committed, firstLeased int

	unordered bool // the message may have been fetched without KeepOrder, so its order is not checked
	due       time.Duration
	token     int64 // identifies the message's current lease; 0 after a verdict ends the lease
	attempt   int
}

func (m *modelMessage) ordered() bool { return m.key != "" && !m.unordered }

// precedes reports whether m must be delivered before a message with the same key.
func (m *modelMessage) precedes(other *modelMessage) bool {
	if m.firstLeased != 0 && m.firstLeased < other.firstLeased {
		return true
	}
	return !m.delayed && m.published < other.published && (m.committed < other.published || m.committed == other.committed)
}

// modelPublisher is a connection with an open transaction.
type modelPublisher struct {
	queue
	pending []*modelMessage
}

// model runs the SQL functions on one group, and checks their results against the expected state.
type model struct {
	queue
	ordered    *rapid.Generator[bool]
	publishers []*modelPublisher
	operator   pluginapi.QueueChanger

	now        time.Duration
	events     int
	unacked    []*modelMessage // committed messages that are not yet acked
	deliveries []leased        // deliveries without a final verdict, including stale ones
}

// smallMigration returns the schema's SQL with lower limits, so that a few messages are enough to reach them.
func smallMigration(t *testing.T) string {
	script := postgres.MigrationSQL()
	for name, limit := range map[string]string{"max_late": "5", "max_examined": "7", "max_run": "4", "max_rereads": "3"} {
		constant := regexp.MustCompile("(" + name + ` CONSTANT integer := )\d+`)
		if !constant.MatchString(script) {
			t.Fatalf("the schema has no constant %s", name)
		}
		script = constant.ReplaceAllString(script, "${1}"+limit)
	}
	return script
}

func TestQueueFollowsItsModel(t *testing.T) {
	f := emptyFixture(t)
	f.db.exec(smallMigration(t))
	clients := []client{f.newClient(), f.newClient()}
	operator := f.connect().(pluginapi.QueueChanger)
	runs := 0
	rapid.Check(t, func(t *rapid.T) {
		runs++
		m := &model{queue: newQueue(client{t, f.db.conn}, fmt.Sprint("t", runs)), operator: operator}
		m.ordered = rapid.SampledFrom(rapid.SampledFrom([][]bool{{true}, {true, false}, {false}}).Draw(t, "modes"))
		m.exec("SELECT setseed($1)", rapid.Float64Range(0, 1).Draw(t, "seed of the markers"))
		for _, c := range clients {
			p := &modelPublisher{queue: queue{client{t, c.conn}, m.topic, m.group}}
			p.exec("ROLLBACK; BEGIN")
			m.publishers = append(m.publishers, p)
		}
		t.Repeat(map[string]func(*rapid.T){
			"publish": m.publishSome, "publish and commit": m.publishAndCommit, "end a transaction": m.endTransaction,
			"claim": m.claimOnce, "claim all": m.claimAll, "settle": m.settleSome, "wait": m.wait, "": m.checkKeyHolders,
			"delete or run now": m.changeSome,
		})
		m.finish(t)
	})
}

func (m *model) event() int {
	m.events++
	return m.events
}

func hours(t *rapid.T, label string, choices ...time.Duration) time.Duration {
	return rapid.SampledFrom(choices).Draw(t, label) * time.Hour
}

func (m *model) drawPublisher(t *rapid.T) *modelPublisher {
	return m.publishers[rapid.IntRange(0, len(m.publishers)-1).Draw(t, "publisher")]
}

func (m *model) publishSome(t *rapid.T) { m.publishOn(t, m.drawPublisher(t)) }

func (m *model) publishAndCommit(t *rapid.T) {
	p := m.drawPublisher(t)
	m.publishOn(t, p)
	m.commit(p)
}

func (m *model) publishOn(t *rapid.T, p *modelPublisher) {
	keys := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "", "c"}), 1, 6).Draw(t, "keys")
	delay := hours(t, "delay", 0, 0, 0, 1, 3)
	savepoint := rapid.SampledFrom([]string{"", "", "RELEASE s", "ROLLBACK TO s"}).Draw(t, "savepoint")
	if savepoint != "" {
		p.exec("SAVEPOINT s")
		defer p.exec(savepoint)
	}
	p.publish(m.events+1, keys, delay)
	for _, key := range keys {
		n := m.event()
		if savepoint != "ROLLBACK TO s" {
			p.pending = append(p.pending, &modelMessage{number: n, key: key, delayed: delay > 0, published: n, due: m.now + delay})
		}
	}
}

func (m *model) endTransaction(t *rapid.T) {
	p := m.drawPublisher(t)
	if rapid.IntRange(0, 3).Draw(t, "outcome") == 3 {
		p.exec("ROLLBACK; BEGIN")
		p.pending = nil
		return
	}
	m.commit(p)
}

func (m *model) commit(p *modelPublisher) {
	p.exec("COMMIT; BEGIN")
	committed := m.event()
	for _, msg := range p.pending {
		msg.committed = committed
	}
	m.unacked = append(m.unacked, p.pending...)
	p.pending = nil
}

// wait advances time, and sometimes simulates a server restart.
func (m *model) wait(t *rapid.T) {
	m.pass(hours(t, "time", 2, 1))
	if rapid.IntRange(0, 5).Draw(t, "restart") == 5 {
		m.exec("UPDATE cursors SET server_start = 'epoch' WHERE group_id = $1", m.group)
	}
}

func (m *model) pass(d time.Duration) {
	for _, p := range m.publishers {
		for _, msg := range p.pending {
			msg.due += d // queue.advance cannot age uncommitted rows, so the model keeps their remaining delay too
		}
	}
	m.now += d
	m.advance(d)
}

func drawRoom(t *rapid.T) int { return rapid.SampledFrom([]int{2, 1, 3, 5, 100}).Draw(t, "room") }

func (m *model) claimOnce(t *rapid.T) { m.checkClaim(m.ordered.Draw(t, "ordered"), drawRoom(t)) }

// checkClaim leases messages once, and checks the result against the model. It reports whether there was no work.
func (m *model) checkClaim(ordered bool, room int) (idle bool) {
	for _, msg := range m.unacked {
		msg.unordered = msg.unordered || !ordered && msg.firstLeased == 0
	}
	all, more := m.claim(ordered, room, modelLease)
	for _, l := range all {
		msg := m.find(l.number)
		if msg == nil || msg.due > m.now || l.attempt != msg.attempt+1 {
			m.Fatalf("at %v, leased %+v, but the model has %+v", m.now, l, msg)
		}
		msg.token, msg.due, msg.attempt = l.token, m.now+modelLease, l.attempt
		if msg.firstLeased == 0 {
			msg.firstLeased = m.event()
		}
		for _, other := range m.unacked {
			if other.key == msg.key && other.ordered() && msg.ordered() && other.precedes(msg) && other.token != l.token {
				m.Fatalf("%+v overtook %+v", msg, other)
			}
		}
	}
	m.deliveries = append(m.deliveries, all...)
	return len(all) == 0 && !more
}

func (m *model) find(number int) *modelMessage {
	if i := slices.IndexFunc(m.unacked, func(msg *modelMessage) bool { return msg.number == number }); i >= 0 {
		return m.unacked[i]
	}
	return nil
}

// claimAll leases messages until none is available. Every message must then be leased, delayed or blocked by its key.
func (m *model) claimAll(t *rapid.T) {
	ordered, room := m.ordered.Draw(t, "ordered"), drawRoom(t)
	for idle := 0; idle < 2; { // try twice, because an empty fetch may have just queued messages that committed late
		if m.checkClaim(ordered, room) {
			idle++
		}
	}
	for _, msg := range m.unacked {
		holdsKey := func(other *modelMessage) bool {
			return msg.key != "" && other.key == msg.key && other.firstLeased != 0 && other.due > m.now
		}
		if msg.due <= m.now && !slices.ContainsFunc(m.unacked, holdsKey) {
			m.Fatalf("at %v, %+v is stuck", m.now, msg)
		}
	}
	m.expectRows(fmt.Sprintf("SELECT unread, admitted FROM backlog(%d)", m.group), fmt.Sprintf("(0,%d)", len(m.unacked)))
}

func (m *model) settleSome(t *rapid.T) {
	if len(m.deliveries) == 0 {
		t.Skip()
	}
	var verdicts []verdict
	for _, i := range rapid.SliceOfNDistinct(rapid.IntRange(0, len(m.deliveries)-1), 1, 6, rapid.ID).Draw(t, "deliveries") {
		v := verdict{leased: m.deliveries[i], action: rapid.SampledFrom([]string{"a", "r", "e", "u"}).Draw(t, "action")}
		switch v.action {
		case "r", "u":
			v.after = hours(t, "delay", 0, 1)
		case "e":
			v.after = modelLease
		}
		verdicts = append(verdicts, v)
	}
	m.checkSettle(verdicts)
}

func (m *model) checkSettle(verdicts []verdict) {
	for i, applied := range m.settle(verdicts...) {
		v := verdicts[i]
		msg := m.find(v.number)
		current := msg != nil && msg.token == v.token
		if applied && !current || !applied && current && msg.due > m.now { // a verdict on an expired lease may succeed or fail
			m.Fatalf("at %v, %+v applied: %t, but the model has %+v", m.now, v, applied, msg)
		}
		if applied && v.action == "e" {
			msg.due = m.now + v.after
			continue
		}
		m.deliveries = slices.DeleteFunc(m.deliveries, func(l leased) bool { return l == v.leased })
		if !applied {
			continue
		}
		msg.token, msg.due = 0, m.now+v.after
		switch v.action {
		case "a":
			m.unacked = slices.DeleteFunc(m.unacked, func(other *modelMessage) bool { return other == msg })
		case "u":
			msg.attempt--
		}
	}
}

// listAll checks ListQueued against the model, and returns the ID of each message by its number.
func (m *model) listAll(t *rapid.T) map[int]string {
	ids := make(map[int]string)
	q := pluginapi.QueueQuery{Queue: pluginapi.Queue{Name: m.topic, Group: "g"}, Limit: 20, MaxBytes: 1 << 20}
	for more := true; more; more = q.Before != "" {
		page, err := m.operator.ListQueued(t.Context(), q)
		check(t, err)
		for _, listed := range page.Messages {
			number, _ := strconv.Atoi(string(listed.Message.Payload))
			msg := m.find(number)
			if msg == nil || ids[number] != "" || int(listed.Attempts) != msg.attempt || (listed.State == pluginapi.QueuedLeased) != m.isLeased(msg) ||
				listed.Due.After(time.Now()) != (msg.due > m.now) {
				m.Fatalf("at %v, listed %+v, but the model has %+v", m.now, listed, msg)
			}
			ids[number] = listed.ID
		}
		q.Before = page.Next
	}
	if len(ids) != len(m.unacked) {
		m.Fatalf("listed %d of %d messages", len(ids), len(m.unacked))
	}
	return ids
}

func (m *model) isLeased(msg *modelMessage) bool { return msg.token != 0 && msg.due > m.now }

// changeSome deletes messages or runs them now, as an operator would. Later fetches check the order of keys.
func (m *model) changeSome(t *rapid.T) {
	if len(m.unacked) == 0 {
		t.Skip()
	}
	listed := m.listAll(t)
	chosen := make(map[string]*modelMessage)
	for _, i := range rapid.SliceOfN(rapid.IntRange(0, len(m.unacked)-1), 1, 3).Draw(t, "messages") {
		chosen[listed[m.unacked[i].number]] = m.unacked[i]
	}
	change, deletes := m.operator.RunQueued, rapid.Bool().Draw(t, "deletes")
	if deletes {
		change = m.operator.DeleteQueued
	}
	changed, err := change(t.Context(), pluginapi.Queue{Name: m.topic, Group: "g"}, slices.Sorted(maps.Keys(chosen)))
	check(t, err)
	for id, msg := range chosen {
		switch isChanged := slices.Contains(changed, id); {
		case isChanged == m.isLeased(msg) && (deletes || msg.due > m.now):
			m.Fatalf("at %v, changed %+v: %t", m.now, msg, isChanged)
		case isChanged && deletes:
			m.unacked = slices.DeleteFunc(m.unacked, func(other *modelMessage) bool { return other == msg })
		case isChanged:
			msg.due = m.now
		}
	}
}

func (m *model) checkKeyHolders(*rapid.T) {
	holders := make(map[string]*modelMessage)
	for _, msg := range m.unacked {
		if !msg.ordered() || msg.token == 0 || msg.due <= m.now {
			continue
		}
		if other := holders[msg.key]; other != nil && other.token != msg.token {
			m.Fatalf("two claims hold a key: %+v and %+v", msg, other)
		}
		holders[msg.key] = msg
	}
}

// finish acks every message, and checks that the tables are empty once the rows that mark idle keys have expired.
func (m *model) finish(t *rapid.T) {
	for _, p := range m.publishers {
		m.commit(p)
	}
	m.pass(3 * time.Hour)
	for len(m.unacked) > 0 {
		m.deliveries = nil
		m.claimAll(t)
		m.checkSettle(acks(m.deliveries))
	}
	m.pass(time.Hour)
	m.claimAll(t)
	const left = "SELECT id FROM messages WHERE topic = '%s' UNION ALL SELECT message_id FROM deliveries WHERE group_id = %d"
	m.expectRows(fmt.Sprintf(left, m.topic, m.group), "")
}
