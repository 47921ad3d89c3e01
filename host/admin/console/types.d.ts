// SPDX-License-Identifier: Apache-2.0

// The parts of the API's responses that the console reads.

export interface Status {
  ready: boolean;
  problems?: Problem[];
  notices?: Notice[];
  pending?: { queued_retries?: number; queued_delayed?: number; held?: number }[];
  counts_stale?: boolean;
  journal: boolean;
  name?: string;
  read_only?: boolean;
  redacted?: ("payloads" | "headers" | "errors")[];
  user?: string;
  dead_letters?: number;
  waiting: number;
  scheduled?: number;
  parked?: number;
  outbox?: number;
  replicas?: Replica[];
  endpoints: EndpointHealth[];
}

export interface Problem {
  kind: string;
  critical?: boolean;
  headline: string;
  since: string;
  impact: string;
  advice: string;
  error?: string;
  endpoint?: string;
  subscription?: string;
  destination?: string;
  messages?: "retries" | "parked" | "outbox" | "scheduled" | "dead_letters";
  replicas?: string[];
}

export interface Notice {
  level: "good" | "unknown" | "warning";
  text: string;
  messages?: "retries" | "dead_letters";
}

export interface Replica {
  name: string;
  started: string;
  seen: string;
  self?: boolean;
}

export interface EndpointHealth {
  name: string;
  transport: string;
  state: string;
  since: string;
  reason?: string;
  restarts: number;
  lost?: number;
  stderr?: string[];
  published: Record<"confirmed" | "refused" | "unknown", number>;
  subscriptions: Subscription[];
  failing?: { name: string; reason: string; since: string; waiting: number; outbox_id?: string }[];
}

export interface Subscription {
  name: string;
  state: string;
  problem?: string;
  paused?: boolean;
  drops_overflow?: boolean;
  spools?: boolean;
  spooled?: number;
  local_retries?: number;
  held_keys?: number;
  held?: number;
  backlog?: number;
  queued_retries?: number;
  oldest_handler?: string;
  dead_letters?: number;
  duplicates?: number;
  counters: Counters;
}

export interface Counters {
  received: number;
  acked: number;
  retried: number;
  waited?: number;
  dead_lettered: number;
  dropped: number;
  in_work: number;
}

export interface Endpoint {
  name: string;
  version: string;
  capabilities: Record<string, boolean>;
  explain: {
    subscription: string;
    window?: string;
    memory?: string;
    profiles: Profile[];
    findings?: Record<"option" | "message" | "fix", string>[];
  }[];
}

export interface Profile {
  name?: string;
  overview: {
    capabilities: string;
    retries: string;
    results: { result: string; steps?: string[] }[];
    crash: string;
    journal?: string;
  };
}

export interface Page<T> {
  items: T[];
  next_after?: string;
}

export interface Excerpt {
  encoding: "text" | "hex" | "redacted";
  data: string;
  size: number;
  truncated: boolean;
}

export interface Header {
  name: string;
  value: Excerpt;
}

export interface Frame {
  schema_id: number;
  format: "text" | "protobuf" | "binary";
  body: Excerpt;
}

export interface Content {
  payload: Excerpt;
  frame?: Frame;
  null?: boolean;
  headers?: Header[];
  omitted_headers?: number;
}

export interface Attempt {
  number: number;
  time: string;
  error: string;
  replay?: string;
}

export interface Sample {
  time: string;
  subscriptions: ({ endpoint: string; subscription: string } & Omit<Counters, "received" | "dropped" | "in_work">)[];
}

export interface Retry extends Content {
  id: string;
  state: string;
  due: string;
  subscription: string;
  destination: string;
  attempt: number;
  error?: string;
  endpoint?: string;
  local?: boolean;
  key?: Excerpt;
  message_id?: string;
  name?: string;
  history?: Attempt[];
  publishes?: (Content & { destination: string; due?: string })[];
  omitted_publishes?: number;
  awaits?: string;
}

export type Scheduled = Content & Pick<Retry, "id" | "name" | "due" | "destination" | "error" | "message_id">;

export interface HeldKey {
  endpoint: string;
  subscription: string;
  key: Excerpt;
  held: number;
  retry?: string;
  due?: string;
  dead_letter?: string;
  awaits?: string;
}

export interface Wait {
  endpoint: string;
  subscription: string;
  awaits: string;
  retries: number;
}

interface Sourced {
  id: string;
  endpoint: string;
  subscription: string;
}

export interface Group extends Sourced {
  pattern: string;
  count: number;
  first: string;
  last: string;
}

export interface Letter extends Sourced, Content {
  message_id: string;
  group: string;
  name: string;
  time: string;
  error: string;
  type?: string;
  origin?: string;
  key?: Excerpt;
  held_key?: Excerpt;
  held?: number;
  stack?: string;
  attempts: number;
  replays: number;
  replay?: string;
  history?: Attempt[];
  edited?: string;
  original?: Content;
}

export interface Replay extends Sourced {
  requested: string;
  state: string;
  reason?: string;
  total: number;
  succeeded: number;
  failed: number;
  pending: number;
  waiting?: number;
  due?: string;
  error?: string;
  to_endpoint?: string;
  to_subscription?: string;
}

export interface Match {
  id: string;
  kind: "outbox" | "scheduled" | "queued" | "retry" | "dead_letter";
  state?: string;
  endpoint: string;
  name: string;
  group?: string;
  foreign?: boolean;
  where: string;
  why: string;
  since?: string;
  next: string;
  due?: string;
  attempts: number;
  error?: string;
  preview: string;
}

export interface Found extends Page<Match> {
  inbox?: { endpoint: string; subscription: string; answer: string }[];
  places: { name: string; status: string; note?: string; error?: string }[];
  examined: number;
  opaque?: number;
}

export interface Details {
  queued: Retry;
  "dead-letters": Letter;
  retries: Retry;
  scheduled: Scheduled;
}

export interface Routes {
  counters: Page<Sample>;
  find: Found;
  queued: Found;
  status: Status;
  endpoints: Endpoint[];
  retries: Page<Retry>;
  "retries/outbox": Page<Retry>;
  scheduled: Page<Scheduled>;
  "held-keys": Page<HeldKey>;
  waits: Page<Wait>;
  replays: Page<Replay>;
  "dead-letters": Page<Letter>;
  "dead-letters/groups": Page<Group> & { total: number };
}

/** Content of an element. Strings are always text. False and undefined are left out. */
export type Child = Node | string | false | undefined | Child[];

/** A view builds one page. It is called again at every refresh. */
export type View = (status: Status, params: Record<string, string>) => Promise<Child>;
