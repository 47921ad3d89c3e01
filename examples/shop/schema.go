// SPDX-License-Identifier: Apache-2.0

package main

// schema creates the API's orders, and the worker's stock and reservations. The lock lets several
// replicas start at once.
const schema = `
SELECT pg_advisory_xact_lock(hashtext('shop schema'));
CREATE TABLE IF NOT EXISTS orders (id bigserial PRIMARY KEY, item text NOT NULL, quantity int NOT NULL, status text NOT NULL);
CREATE TABLE IF NOT EXISTS stock (item text PRIMARY KEY, quantity bigint NOT NULL);
CREATE TABLE IF NOT EXISTS reservations (order_id bigint PRIMARY KEY, item text NOT NULL, quantity int NOT NULL);
INSERT INTO stock VALUES ('rope', 100), ('anchor', 0) ON CONFLICT DO NOTHING`
