// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/longshore-go/longshore/host/erase"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// The classes of a stored field.
const (
	// structure is a name, an ID or a state that the service or the journal has chosen.
	structure = "structure"
	// label can name a person, so erase searches it. Operators need it to find a message, so it is
	// never redacted.
	label = "label"
	// private can hold personal data, so erase searches it and redaction hides it.
	private = "private"
)

// storedFields classifies each string and each byte slice of a stored message.
var storedFields = map[string]string{
	"Destination.Endpoint": structure, "Copy.Endpoint": structure, "Copy.Subscription": structure, "JournalEntry.ID": structure,
	"Entry.State": structure, "Attempt.Replay": structure, "Letter.ID": structure, "Letter.Endpoint": structure,
	"Letter.Subscription": structure, "DeadLetter.Group": structure, "DeadLetter.Replay": structure, "Details.ErrorType": structure,

	"Destination.Name": label, "Message.Name": label, "Header.Name": label, "Entry.Name": label, "Letter.MessageID": label, "Details.Origin": label,

	"Message.Payload": private, "Header.Value": private, "Copy.Carry": private, "Copy.DedupID": private, "Copy.Options": private,
	"JournalEntry.Key": private, "JournalEntry.Reason": private, "Entry.OrderKey": private, "Entry.HostData": private,
	"Attempt.Error": private, "Letter.Error": private, "Letter.Key": private, "Letter.Carry": private, "DeadLetter.HeldKey": private,
	"Details.Stack": private, "Details.Identity": private, "Details.Type": private, "Details.OrderKey": private,
	"HostData.Identity": private, "HostData.Position": private, "HostData.Carry": private, "HostData.Scope": private,
	"HostData.Span": private, "HostData.KeyWhenDue": private, "Fault.Message": private,
}

// oneOfEach is a journal with a retry and a dead letter, in which one field has the canary.
type oneOfEach struct {
	journal.Inspector
	entry  journal.Entry
	letter journal.DeadLetter
}

func (j *oneOfEach) List(_ context.Context, _ journal.Filter, after string, _ int) ([]journal.Entry, error) {
	if after != "" {
		return nil, nil
	}
	return []journal.Entry{j.entry}, nil
}

func (j *oneOfEach) DeadLetters(_ context.Context, _ journal.DeadLetterFilter, p journal.Page) ([]journal.DeadLetter, error) {
	if p.After != "" {
		return nil, nil
	}
	return []journal.DeadLetter{j.letter}, nil
}

func (j *oneOfEach) Get(context.Context, string) (journal.Entry, error) { return j.entry, nil }

func (j *oneOfEach) DeadLetter(context.Context, string) (journal.DeadLetter, error) {
	return j.letter, nil
}

const fieldCanary = "field@canary"

// plant puts the canary in the nth text of its journal. It returns that field's name, or "" if
// there are not so many.
func plant(n int) (j *oneOfEach, planted string) {
	j = new(oneOfEach)
	var data stored.HostData
	var publish journaltype.Copy
	var walk func(v reflect.Value, name string)
	walk = func(v reflect.Value, name string) {
		switch isBytes := v.Type() == reflect.TypeFor[[]byte](); {
		case v.Kind() == reflect.String || isBytes:
			if n == 0 {
				planted = name
				v.Set(reflect.ValueOf(fieldCanary).Convert(v.Type()))
			}
			n--
		case v.Kind() == reflect.Slice && name != "Fault.Diagnostics": // only a fault's message is stored
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			walk(v.Index(0), name)
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			walk(v.Elem(), name)
		case v.Kind() == reflect.Struct:
			for field, value := range v.Fields() {
				if field.IsExported() {
					walk(value, v.Type().Name()+"."+field.Name)
				}
			}
		}
	}
	for _, v := range []any{&j.entry, &j.letter, &data, &publish.To, &publish.Message.Headers} {
		walk(reflect.ValueOf(v).Elem(), "")
	}
	// A publish keeps only these of a copy's other fields.
	walk(reflect.ValueOf(&publish.Message.Payload).Elem(), "Message.Payload")
	walk(reflect.ValueOf(&publish.DedupID).Elem(), "Copy.DedupID")
	walk(reflect.ValueOf(&publish.Options).Elem(), "Copy.Options")
	publish.To = cmp.Or(publish.To, j.entry.Awaits) // an entry awaits the destination of a publish
	if j.entry.HostData == nil {
		data.Publishes = stored.EncodePublishes([]stored.Outgoing{{Copy: publish}})
		j.entry.HostData = data.Encode()
	}
	j.entry.History = append(j.entry.History, j.entry.Copy.History...) // a journal lists the same in both
	j.entry.ID, j.letter.ID = cmp.Or(j.entry.ID, "1"), cmp.Or(j.letter.ID, "1")
	return j, planted
}

// A new stored field fails this test until someone has classified it, and the tools treat it so.
func TestEveryStoredFieldIsClassifiedForSearchAndRedaction(t *testing.T) {
	f := newFixture(t)
	for n := 0; ; n++ {
		j, field := plant(n)
		if field == "" {
			return
		}
		class, ok := storedFields[field]
		if !ok {
			t.Errorf("%s is not classified: add it to storedFields, and to stored.Content if it can hold personal data", field)
			continue
		}
		list, _ := erase.Run(t.Context(), j, erase.Query{Text: fieldCanary}, func(erase.Report) error { return errors.ErrUnsupported })
		if found := len(list.Listed) > 0; found != (class != structure) {
			t.Errorf("%s: erase finds it = %v, but it is classified as %s", field, found, class)
		}
		f.options.Inspector = j
		f.redact(partNames...)
		for _, path := range []string{"retries", "retries/1", "scheduled", "dead-letters", "dead-letters/1"} {
			body := f.expect(request("GET /api/v1/"+path), 200, `"id"`).Body.String()
			if class == private && shows(body, fieldCanary) {
				t.Errorf("%s is private, but the redacted /%s shows it", field, path)
			}
		}
	}
}
