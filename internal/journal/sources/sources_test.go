// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// service plays scripts against a record. A script has steps such as "start 1 pg orders/a", which
// starts replica 1 on the transport pg, with the subscription orders in the group a.
type service struct {
	State
	reports map[int64]*Report
}

func play(t *testing.T, script string) (s *service, err error) {
	s = &service{State: State{Record: new(Record)}, reports: map[int64]*Report{}}
	for step := range strings.SplitSeq(script, ",") {
		if err != nil {
			t.Fatalf("before %q: %v", step, err)
		}
		time.Sleep(time.Second)
		err = s.take(strings.Fields(step))
		encoded, _ := json.Marshal(s.Record)
		s.Record, _ = Decode(encoded)
	}
	return s, err
}

func (s *service) take(words []string) (err error) {
	switch words[0] {
	case "begin":
		return s.Begin("e", 0)
	case "finish", "force":
		return s.Finish("e", words[0] == "force")
	case "abort":
		return s.Abort("e", false)
	case "check":
		s.Moves["e"].Check = Check{At: s.Now(), Refused: len(words[1:])}
	case "dismiss":
		_, err = s.Dismiss(core.Destination{Name: strings.Join(words[1:], "")})
	case "forget":
		return s.Forget(core.Destination{Endpoint: "e", Name: strings.Join(words[1:], "")})
	case "days":
		time.Sleep(48 * time.Hour)
	default:
		id, _ := strconv.ParseInt(words[1], 10, 64)
		s.act(words[0], id, words[2:])
	}
	return err
}

func (s *service) act(verb string, id int64, args []string) {
	leave := func() { s.Live = slices.DeleteFunc(s.Live, func(r Replica) bool { return r.ID == id }) }
	r, part := s.reports[id], PartReport{Halted: verb != "busy"}
	switch verb {
	case "start", "legacy":
		r = &Report{Replica: id, Starting: true, Readings: readings(args)}
		s.reports[id] = r
		s.Live = append(s.Live, Replica{ID: id, Endpoints: []string{"e"}})
		if verb == "legacy" {
			return
		}
	case "kill":
		leave()
		return
	case "stop":
		r.Leaving = true
		defer leave()
	case "publish":
		part.PublishedAt = time.Now()
	}
	for i := range r.Readings {
		reading := &r.Readings[i]
		switch verb {
		case "empty":
			reading.Count = Count{At: time.Now()}
		case "partial":
			reading.Count = Count{At: time.Now(), Partial: true}
		case "delayed":
			reading.Count = Count{At: time.Now(), Delayed: 1}
		case "receive":
			reading.ActiveAt = time.Now()
		case "down":
			reading.Open = false
		}
	}
	s.Apply(r)
	r.Starting = false
	if s.Moving("e") {
		s.ApplyPart(id, "e", &part)
	}
}

func readings(args []string) []Reading {
	transport, store, _ := strings.Cut(args[0], "@")
	all := []Reading{{Source: stored.Source{Endpoint: "e", Transport: transport, Store: store}, Open: true}}
	for _, subscription := range args[1:] {
		r := all[0]
		r.Subscription, r.Group, _ = strings.Cut(subscription, "/")
		r.GroupUnknown = !strings.Contains(subscription, "/")
		r.Temporary = strings.HasPrefix(r.Group, "temp")
		all = append(all, r)
	}
	return all
}

const (
	running  = "start 1 pg orders/a, "
	drained  = running + "begin, empty 1, "
	deployed = drained + "start 2 kafka orders/a, stop 1, "
)

type scriptCase struct{ name, script, want string }

// runCases expects a result that contains want, or an empty one if that is empty.
func runCases(t *testing.T, cases []scriptCase, result func(*service, error) string) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := result(play(t, c.script)); !strings.Contains(got, c.want) || c.want == "" && got != "" {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

func headlines(changes []Change, err error) (text string) {
	if err != nil {
		return err.Error()
	}
	for _, c := range changes {
		text += c.Headline
	}
	return text
}

func TestUnplannedChanges(t *testing.T) {
	runCases(t, []scriptCase{
		{"transport", running + "stop 1, start 2 kafka orders/a", `from pg (group "a") to kafka`},
		{"group", running + "kill 1, start 2 pg orders/b", `to pg (group "b") without`},
		{"name", running + "start 2 pg v2/a, stop 1", `to the name "v2"`},
		{"name, through an old replica's restart", running + "start 2 pg v2/a, stop 1, start 3 pg orders/a, stop 3", `to the name "v2"`},
		{"name, twice", running + "stop 1, start 2 pg v2/a, stop 2, start 3 pg v3/a", `"v2" has changed to the name "v3"`},
		{"name, rolled back", running + "start 2 pg v2/a, stop 2", `to the name "orders"`},
		{"transport, rolled back", running + "start 2 kafka orders/a, stop 2", `from kafka`},
		{"while the service is stopped", running + "stop 1, start 2 pg orders/b, stop 2", `to pg (group "b")`},
		{"replicas disagree", running + "start 2 pg orders/b", "disagree"},
		{"publisher disagrees", running + "start 2 kafka", `disagree on endpoint "e"`},
		{"publisher is rolled back", deployed + "check, finish, start 3 pg", `disagree on endpoint "e"`},
		{"first group", "start 1 mqtt orders/, stop 1, start 2 mqtt orders/a", "from mqtt to mqtt (group"},
		{"outdated count", running + "empty 1, days, stop 1, start 2 pg orders/b", "without a drain"},
		{"to a temporary group", running + "stop 1, start 2 pg orders/temp", "without a drain"},
		{"delayed message", running + "delayed 1, stop 1, start 2 pg orders/b", "without a drain"},
		{"message after the count", running + "empty 1, receive 1, stop 1, start 2 pg orders/b", "without a drain"},
		{"crash after an earlier drain", running + "empty 1, stop 1, start 2 pg orders/a, kill 2, start 3 pg orders/b", "without a drain"},
		{"forced move", running + "begin, start 2 kafka orders/a, stop 1, force", "without a drain"},
		{"second change after a dismissal", running + "start 2 pg orders/b, dismiss, stop 1, stop 2, start 3 pg orders/c", `from pg (group "b")`},
		{"dismissed for an earlier deploy", running + "dismiss orders, stop 1, start 2 pg orders/a, stop 2, start 3 pg orders/b", "without a drain"},

		{"drained", running + "receive 1, empty 1, stop 1, start 2 kafka orders/a", ""},
		{"drained afterwards", running + "stop 1, start 2 kafka orders/a, start 3 pg orders/a, empty 3, stop 3", ""},
		{"dismissed", running + "start 2 pg orders/b, dismiss, stop 1", ""},
		{"dismissed beforehand", running + "dismiss orders, stop 1, start 2 pg orders/b", ""},
		{"forgotten", running + "stop 1, start 2 pg orders/b, forget", ""},
		{"other server", running + "start 2 pg@other orders/a, stop 1", ""},
		{"temporary groups", "start 1 pg orders/temp1, start 2 pg orders/temp2, stop 1, stop 2, start 3 kafka orders/a", ""},
		{"first upgrade", "legacy 1 pg orders/a, start 2 pg orders/a", ""},
		{"upgraded plugin", "start 1 pg orders, start 2 pg orders/a, stop 1", ""},
		{"added and removed subscription", running + "start 2 pg orders/a mails/a, stop 2", ""},
		{"other program", running + "start 2 pg mails/a, days, stop 1", ""},
		{"during a move", drained + "start 2 kafka orders/a", ""},
		{"after a move", deployed + "check, finish", ""},
		{"during the move back", deployed + "check, finish, begin, empty 2, start 3 pg orders/a", ""},
	}, func(s *service, err error) string { return headlines(s.Changes(), err) })
}

func TestChangesThatADeployWouldMake(t *testing.T) {
	planned := []stored.Source{{Endpoint: "e", Subscription: "orders", Transport: "kafka", Group: "a"}}
	runCases(t, []scriptCase{
		{"running", "start 1 pg orders/a", `These settings change subscription "orders" from pg`},
		{"going back", "start 1 kafka orders/a, empty 1, stop 1, start 2 pg orders/a", `These settings change subscription "orders" from pg`},
		{"made already", running + "stop 1, start 2 kafka orders/a", "has changed"},
		{"moving", running + "begin", ""},
		{"unchanged", "start 1 kafka orders/a", ""},
	}, func(s *service, err error) string { return headlines(s.ChangesWith(planned), err) })
}

func TestStepsOfAMoveAreRefusedUntilTheyAreSafe(t *testing.T) {
	const deploy = "start 2 kafka orders/a, stop 1, check, finish"
	runCases(t, []scriptCase{
		{"earlier release", running + "legacy 2 pg, begin", "would ignore the move"},
		{"stopped service", running + "stop 1, begin", "no running replica"},
		{"abort after the deploy", deployed + "abort", "roll them back"},
		{"forget", deployed + "forget orders", "finish or abort"},
		{"no deploy", drained + "finish", "no replica has a new transport"},
		{"old replica", drained + "start 2 kafka orders/a, check, finish", "still have the old settings"},
		{"old publisher", deployed + "start 3 pg, check, finish", "still have the old settings"},
		{"earlier release starts", deployed + "legacy 3 pg, check, finish", "ignore the move"},
		{"no count", running + "begin, " + deploy, "unknown number"},
		{"partial count", running + "begin, partial 1, " + deploy, "unknown number"},
		{"broker stops answering", drained + "days, " + deploy, "unknown number"},
		{"publisher with an old address", running + "start 3 pg, begin, empty 3, empty 1, start 2 pg orders/b, stop 1, check, finish", "still have the old"},
		{"count from before the move", running + "empty 1, begin, " + deploy, "since the last count"},
		{"delayed message", drained + "delayed 1, " + deploy, "1 delayed"},
		{"late message", drained + "receive 1, " + deploy, "since the last count"},
		{"late publish of another program", drained + "start 3 pg, publish 3, stop 3, " + deploy, "since the last count"},
		{"relay crashes before it halts", running + "start 3 pg, begin, busy 3, empty 1, kill 3, " + deploy, "since the last count"},
		{"no replica has reported since that crash", running + "start 3 pg, begin, busy 3, empty 1, start 2 kafka orders/a, stop 1, check, kill 3, finish", "since the last count"},
		{"stopped program", running + "start 3 pg mails/a, stop 3, begin, empty 1, " + deploy, `subscription "mails" has an unknown`},
		{"missing subscription", drained + "start 2 kafka, stop 1, check, finish", `no new replica has the subscription "orders"`},
		{"closed subscription", deployed + "down 2, check, finish", "is not open"},
		{"new replicas disagree", deployed + "start 3 kafka orders/b, check, finish", "the same settings"},
		{"unchecked", deployed + "finish", "checked the stored publishes"},
		{"refused publish", deployed + "check large, finish", "would refuse"},

		{"complete", drained + deploy, ""},
		{"old replica is killed once drained", drained + "start 2 kafka orders/a, kill 1, check, finish", ""},
		{"removed subscription is forgotten", running + "start 3 pg mails/a, stop 3, begin, forget mails, empty 1, " + deploy, ""},
		{"one group of two", running + "start 3 pg mails/a, begin, receive 3, empty 1, start 2 pg orders/b mails/a, stop 1, stop 3, check, finish", ""},
		{"publisher", "start 1 pg, begin, start 2 kafka, stop 1, check, finish", ""},
		{"abort after a rollback", drained + "start 2 kafka orders/a, stop 2, abort", ""},
	}, func(_ *service, err error) string {
		if blocked, ok := errors.AsType[*BlockedError](err); ok {
			return strings.Join(blocked.Blockers, "\n")
		}
		return headlines(nil, err)
	})
}

func FuzzDecodedRecordCanBeUpdated(f *testing.F) {
	f.Add(`{"sources": [{"endpoint": "e", "subscription": "orders", "id": 1, "other_name": 1, "old": true}], "members": {"2": {"sources": [1]}}, "moves": {"e": {}}}`)
	f.Add(`{"sources": [null]}`)
	f.Add(`{"moves": {"e": null}}`)
	f.Fuzz(func(t *testing.T, encoded string) {
		r, err := Decode([]byte(encoded))
		if err != nil {
			return
		}
		s := &service{State: State{r, Facts{Live: []Replica{{ID: 2}}}}, reports: map[int64]*Report{}}
		s.act("start", 1, []string{"pg", "orders/a"})
		if len(s.AllProgress()) != len(s.Moves) || len(s.Changes()) > len(s.List()) || s.Find(&s.reports[1].Readings[1].Source) == nil {
			t.Errorf("got the inconsistent record %+v", s.Record)
		}
	})
}
