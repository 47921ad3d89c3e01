// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/longshore-go/longshore/core"
)

func TestServerErrorsAndUnexpectedResponsesAreOutages(t *testing.T) {
	for name, fault := range map[string]http.HandlerFunc{
		"store error":  answer(500, `{"error_code":50001,"message":"store"}`),
		"gateway":      answer(502, ""),
		"proxy's 409":  answer(409, "<html>"),
		"rate limit":   answer(429, `{"error_code":42901}`),
		"login":        answer(401, `{"error_code":401}`),
		"permission":   answer(403, `{"error_code":40301}`),
		"proxy's 404":  answer(404, "<html>"),
		"wrong path":   answer(404, `{"error_code":404,"message":"HTTP 404 Not Found"}`),
		"web page":     answer(200, "<html>"),
		"endless page": answer(200, strings.Repeat("<p>", maxResponseBytes/2)),
		"another API":  answer(200, `{"status":"ok"}`),
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			s.fail(fault)
			wantOutage(t, s.client().Codec().Unmarshal(frame(1, nil), &placed{}))
			own := WithSchema[placed](Avro, placedAvro)
			for _, r := range []*Registry{s.client(), s.client(own), s.client(own, AutoRegister())} {
				_, err := r.Encode(t.Context(), "orders", Avro, placed{})
				wantOutage(t, err)
			}
		})
	}
}

func TestCachedSchemasNeedNoRequest(t *testing.T) {
	s := newServer(t)
	s.add("orders-value", sr.TypeAvro, placedAvro)
	r := s.client()
	equal(t, s.requests.Load(), int64(0))
	for range 2 {
		s.requests.Store(0)
		m, err := r.Encode(t.Context(), "orders", Avro, placed{"a", 7})
		check(t, err)
		wantRecord(t, r, m.Payload, "shop.Placed", &placed{"a", 7})
	}
	equal(t, s.requests.Load(), int64(0))
}

func TestFailureIsRememberedForOneSchemaAndOneSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		c, payload := s.client().Codec(), s.avro(placedAvro, placed{})
		s.fail(answer(403, ""))
		wantOutage(t, c.Unmarshal(payload, &placed{}))
		s.heal()
		wantOutage(t, c.Unmarshal(payload, &placed{}))
		check(t, c.Unmarshal(s.avro(cancelledAvro, cancelled{}), &cancelled{}))
		time.Sleep(time.Second)
		check(t, c.Unmarshal(payload, &placed{}))
	})
}

func TestFrozenRegistryCostsABacklogOneRequestAndOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		c, start := s.client().Codec(), time.Now()
		s.fail(frozen)
		var workers sync.WaitGroup
		for range 8 {
			workers.Go(func() {
				for id := range 20 {
					wantOutage(t, c.Unmarshal(frame(id, nil), &placed{}))
				}
			})
		}
		workers.Wait()
		equal(t, time.Since(start), 5*time.Second)
		equal(t, s.requests.Load(), int64(1))

		s.heal()
		time.Sleep(10 * time.Second)
		check(t, c.Unmarshal(s.avro(placedAvro, placed{}), &placed{}))
	})
}

func TestSlowRegistryFillsTheCacheAfterCallersGiveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.add("shop.Placed", sr.TypeAvro, placedAvro)
		s.add("shop.Cancelled", sr.TypeAvro, cancelledAvro)
		id := s.add("orders-value", sr.TypeAvro, `["shop.Placed","shop.Cancelled"]`, "shop.Placed", "shop.Cancelled")
		m := core.Message{Payload: append(frame(id, nil), "\x02\x02a"...)}
		s.fail(func(w http.ResponseWriter, req *http.Request) {
			time.Sleep(4 * time.Second)
			s.Handler().ServeHTTP(w, req)
		})
		r, start := s.client(), time.Now()

		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := r.RecordName(short, m)
		wantOutage(t, err)
		equal(t, time.Since(start), time.Second)

		_, err = r.RecordName(t.Context(), m)
		wantOutage(t, err)
		equal(t, time.Since(start), 10*time.Second)

		time.Sleep(3 * time.Second)
		wantRecord(t, r, m.Payload, "shop.Cancelled", &cancelled{"a"})
		equal(t, s.requests.Load(), int64(3))
	})
}

func TestLoginOverTLS(t *testing.T) {
	s := newServer(t)
	payload := s.avro(placedAvro, placed{})
	https := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		_, password, _ := req.BasicAuth()
		authorization := req.Header.Get("Authorization")
		if password != "a/secret" && authorization != "Bearer secret" {
			answer(401, `{"message":"`+password+authorization+`"}`)(w, req)
			return
		}
		http.StripPrefix("/registry", s.Handler()).ServeHTTP(w, req)
	}))
	https.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	https.StartTLS()
	defer https.Close()
	decode := func(opts ...Option) error {
		r, err := New(https.URL+"/registry/", opts...)
		check(t, err)
		return r.Codec().Unmarshal(payload, &placed{})
	}
	trust := WithHTTPClient(https.Client())
	check(t, decode(trust, WithBasicAuth("key", "a/secret")))
	check(t, decode(trust, WithBearerToken("secret")))
	for want, err := range map[string]error{
		"401":             decode(trust, WithBasicAuth("key", "old-secret")),
		"check the login": decode(trust, WithBearerToken("old-secret")),
		"certificate":     decode(WithBearerToken("secret")),
	} {
		wantOutage(t, err)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("got %q, want %q and no secret", text, want)
		}
	}
}

func TestNextURLAnswersForAFailedReplica(t *testing.T) {
	for name, c := range map[string]struct {
		fault http.HandlerFunc
		wait  time.Duration
	}{"error": {answer(503, ""), 0}, "frozen": {frozen, defaultTimeout}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, start := newServer(t), time.Now()
				s.fail(func(w http.ResponseWriter, req *http.Request) {
					if req.URL.Host == "a.invalid" {
						c.fault(w, req)
						return
					}
					s.Handler().ServeHTTP(w, req)
				})
				r, err := New("http://a.invalid, http://b.invalid", WithHTTPClient(&http.Client{Transport: s}))
				check(t, err)
				wantRecord(t, r, s.avro(placedAvro, placed{"a", 7}), "shop.Placed", &placed{"a", 7})
				wantRecord(t, r, s.avro(cancelledAvro, cancelled{"a"}), "shop.Cancelled", &cancelled{"a"})
				equal(t, time.Since(start), c.wait)
			})
		})
	}
}
