// SPDX-License-Identifier: Apache-2.0

//go:build integration

package schemaregistry

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/longshore-go/longshore/internal/testkit/apicurio"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

func TestOnApicurio(t *testing.T) {
	t.Parallel()
	url := daemon.Start(t, apicurio.Setup).URL
	client := func(opts ...Option) *Registry {
		r, err := New(url, append(opts, WithHTTPClient(patientClient))...)
		check(t, err)
		return r
	}

	t.Run("both directions with Confluent's Python serializers", func(t *testing.T) { exchangeWithPython(t, url, false) })

	t.Run("incompatible schema is refused", func(t *testing.T) {
		register(t, url, "strict-value", sr.Schema{Schema: avroText("shop.Placed", `{"name":"id","type":"int"}`)})
		api, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(patientClient))
		check(t, err)
		check(t, api.SetCompatibility(t.Context(), sr.SetCompatibility{Level: sr.CompatBackward}, "strict-value")[0].Err)
		_, err = client(AutoRegister(), WithSchema[placed](Avro, placedAvro)).Encode(t.Context(), "strict", Avro, placed{})
		wantPermanent(t, err, "Incompatible artifact")
	})

	t.Run("missing subject and ID are permanent errors", func(t *testing.T) {
		for _, own := range []Option{nil, WithSchema[placed](Avro, placedAvro)} {
			_, err := client(own).Encode(t.Context(), "missing", Avro, placed{})
			wantPermanent(t, err, "has no AVRO schema")
		}
		wantPermanent(t, client().Codec().Unmarshal(make([]byte, 9), &placed{}), "eight-byte ID")
	})

	t.Run("schema is found with another layout or unit", func(t *testing.T) {
		register(t, url, "layout-value", sr.Schema{Type: sr.TypeJSON, Schema: strings.ReplaceAll(placedJSON, ",", ",\n  ")})
		register(t, url, "unit-value", sr.Schema{Schema: withAvro(microsAvro)})
		r := client(WithSchema[placed](JSON, placedJSON), WithSchema[with[time.Time]](Avro, withAvro(millisAvro)))
		m, err := r.Encode(t.Context(), "layout", JSON, placed{"a", 7})
		check(t, err)
		wantRecord(t, r, m.Payload, "shop.Placed", &placed{"a", 7})
		m, err = r.Encode(t.Context(), "unit", Avro, with[time.Time]{moment})
		check(t, err)
		wantRecord(t, r, m.Payload, "With", &with[time.Time]{moment.Truncate(time.Microsecond)})
	})
}
