endpoints:
  in: {transport: pipe, stdio: true}
subscriptions:
  - {from: in, name: a, forward: {to: in, name: x}, workers: 0}
  - {from: in, name: b, forward: {to: in, name: x}, workers: 4294967296, by_key: true}
  - {from: in, name: c, forward: {to: in, name: x}, workers: 10001, by_key: ""}
  - {from: in, name: d, forward: {to: in, name: x}, by_key: "two words"}
  - {from: in, name: e, forward: {to: in, name: x}, window: {}}
  - {from: in, name: f, forward: {to: in, name: x}, window: {messages: 0, bytes: -1}}
  - {from: in, name: g, forward: {to: in, name: x}, window: 64}
  - {from: in, name: h, forward: {to: in, name: x}, window: {bytes: 9223372036854775808}}
  - {from: in, name: i, forward: {to: in, name: x}, rate_limit: {per_second: 0}}
  - {from: in, name: j, forward: {to: in, name: x}, rate_limit: {per_second: .inf, burst: 0}}
  - {from: in, name: k, forward: {to: in, name: x}, rate_limit: {burst: 5}}
  - {from: in, name: l, forward: {to: in, name: x}, rate_limit: 5}
  - {from: in, name: m, forward: {to: in, name: x}, circuit_breaker: {share: 0, of: 0, probes: 0}}
  - {from: in, name: n, forward: {to: in, name: x}, circuit_breaker: {share: 1.01, pause: 1m, longest: 5s}}
  - {from: in, name: o, forward: {to: in, name: x}, circuit_breaker: true}
  - {from: in, name: p, forward: {to: in, name: x}, paused: yes please}
  - {from: in, name: q, forward: {to: in, name: x}, by_key: k, by_topic: true}
