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

// Every stored field belongs to one of these privacy classes.
const (
	// A structure field is a name, ID or state chosen by the service or the journal. It has no personal data.
	structure = "structure"
	// A label field may identify a person, so erase searches it. It is never redacted, because operators need
	// it to find messages.
	label = "label"
	// A private field may contain personal data, so erase searches it and redaction hides it.
	private = "private"
)

// storedFields assigns a privacy class to every string and byte slice field of a stored message.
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

// oneOfEach is a fake journal with one retry and one dead letter. The function plant creates it.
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

// plant returns a journal whose nth string or byte slice field is set to fieldCanary, and that field's name.
// The name is "" if n is past the last field.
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
	// Apart from To and the headers, a stored publish keeps only these three fields of its Copy.
	walk(reflect.ValueOf(&publish.Message.Payload).Elem(), "Message.Payload")
	walk(reflect.ValueOf(&publish.DedupID).Elem(), "Copy.DedupID")
	walk(reflect.ValueOf(&publish.Options).Elem(), "Copy.Options")
	publish.To = cmp.Or(publish.To, j.entry.Awaits) // Awaits must equal the destination of a stored publish
	if j.entry.HostData == nil {
		data.Publishes = stored.EncodePublishes([]stored.Outgoing{{Copy: publish}})
		j.entry.HostData = data.Encode()
	}
	j.entry.History = append(j.entry.History, j.entry.Copy.History...) // a real journal returns the same history in both fields
	j.entry.ID, j.letter.ID = cmp.Or(j.entry.ID, "1"), cmp.Or(j.letter.ID, "1")
	return j, planted
}

// When a stored field is added, this test fails until the field is listed in storedFields, and erase and
// redaction handle it according to its class.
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
