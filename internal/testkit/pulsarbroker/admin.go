// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// admin sends a request to the admin API under /admin/v2/. It sends body as JSON, and decodes
// the JSON response into the last argument. Either may be nil.
func (s *server) admin(ctx context.Context, method, path string, body, out any) error {
	var sent io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return err
		}
		sent = bytes.NewReader(text)
	}
	request, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("http://127.0.0.1:%d/admin/v2/%s", s.webPort, path), sent)
	if err != nil {
		return err
	}
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	request.Header.Set("Authorization", "Bearer "+s.secrets.token(administrator))
	response, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return fmt.Errorf("read the answer to %s %s: %w", method, path, err)
	}
	if response.StatusCode >= 300 {
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(text, out)
}

// Admin sends a request to the admin API, for example with the method "PUT" and the
// path "namespaces/public/a". It encodes body and decodes the response into out as
// JSON. Either may be nil.
func (b *Broker) Admin(method, path string, body, out any) {
	b.tb.Helper()
	if err := b.TryAdmin(method, path, body, out); err != nil {
		b.tb.Fatal(err)
	}
}

// TryAdmin is like Admin, but returns the error.
func (b *Broker) TryAdmin(method, path string, body, out any) error {
	return b.s.admin(context.Background(), method, path, body, out)
}

func topicPath(topic string) string {
	rest := strings.TrimPrefix(topic, "persistent://")
	if !strings.Contains(rest, "/") {
		rest = "public/default/" + rest
	}
	parts := strings.SplitN(rest, "/", 3)
	for i, p := range parts {
		parts[i] = url.PathEscape(p)
	}
	return "persistent/" + strings.Join(parts, "/")
}

// CreateNamespace creates a namespace, such as "public/a".
func (b *Broker) CreateNamespace(namespace string) {
	b.tb.Helper()
	b.Admin(http.MethodPut, "namespaces/"+namespace, nil, nil)
}

// CreateTopic creates a topic without partitions.
func (b *Broker) CreateTopic(topic string) {
	b.tb.Helper()
	b.Admin(http.MethodPut, topicPath(topic), nil, nil)
}

// CreatePartitioned creates a topic of n partitions.
func (b *Broker) CreatePartitioned(topic string, n int) {
	b.tb.Helper()
	b.Admin(http.MethodPut, topicPath(topic)+"/partitions", n, nil)
}

// UpdatePartitions raises a topic's partition count to n. It ignores an error if the
// count is n afterwards. The broker can report a harmless error if a consumer
// subscribes to a new partition before the broker has created the subscription on it.
func (b *Broker) UpdatePartitions(topic string, n int) {
	b.tb.Helper()
	err := b.TryAdmin(http.MethodPost, topicPath(topic)+"/partitions", n, nil)
	if err != nil && b.Partitions(topic) != n {
		b.tb.Fatal(err)
	}
}

// Partitions returns a topic's partition count.
func (b *Broker) Partitions(topic string) int {
	b.tb.Helper()
	var meta struct {
		Partitions int `json:"partitions"`
	}
	b.Admin(http.MethodGet, topicPath(topic)+"/partitions", nil, &meta)
	return meta.Partitions
}

// Delete deletes a non-partitioned topic, even if it is in use.
func (b *Broker) Delete(topic string) {
	b.tb.Helper()
	b.Admin(http.MethodDelete, topicPath(topic)+"?force=true", nil, nil)
}

// Unload makes the broker close a topic, so its clients must reconnect.
func (b *Broker) Unload(topic string) {
	b.tb.Helper()
	b.Admin(http.MethodPut, topicPath(topic)+"/unload", nil, nil)
}

// CreateSubscription creates a durable subscription that starts at the earliest
// message.
func (b *Broker) CreateSubscription(topic, subscription string) {
	b.tb.Helper()
	earliest := map[string]any{"ledgerId": -1, "entryId": -1, "partitionIndex": -1}
	b.Admin(http.MethodPut, topicPath(topic)+"/subscription/"+url.PathEscape(subscription), earliest, nil)
}

// Grant lets a role perform actions, such as "produce" or "consume", in a namespace.
func (b *Broker) Grant(namespace, role string, actions ...string) {
	b.tb.Helper()
	b.Admin(http.MethodPost, "namespaces/"+namespace+"/permissions/"+role, actions, nil)
}

// GrantTopic lets a role perform actions on a topic.
func (b *Broker) GrantTopic(topic, role string, actions ...string) {
	b.tb.Helper()
	b.Admin(http.MethodPost, topicPath(topic)+"/permissions/"+role, actions, nil)
}

// Revoke removes a role's permissions in a namespace.
func (b *Broker) Revoke(namespace, role string) {
	b.tb.Helper()
	b.Admin(http.MethodDelete, "namespaces/"+namespace+"/permissions/"+role, nil, nil)
}

// EnableDeduplication turns on message deduplication in a namespace.
func (b *Broker) EnableDeduplication(namespace string) {
	b.tb.Helper()
	b.Admin(http.MethodPost, "namespaces/"+namespace+"/deduplication", true, nil)
}

// SetBacklogQuota limits the backlog of each topic in a namespace. policy is
// "producer_request_hold", "producer_exception" or "consumer_backlog_eviction". The
// broker checks quotas once a second.
func (b *Broker) SetBacklogQuota(namespace string, bytes int64, policy string) {
	b.tb.Helper()
	b.Admin(http.MethodPost, "namespaces/"+namespace+"/backlogQuota", map[string]any{"limitSize": bytes, "policy": policy}, nil)
}
