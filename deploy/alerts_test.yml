# SPDX-License-Identifier: Apache-2.0
# Run with: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: only new losses alert
    interval: 1m
    input_series:
      - {series: 'longshore_lost_messages_total{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '3x20 4x20'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LongshoreMessagesLost}
      - eval_time: 25m
        alertname: LongshoreMessagesLost
        exp_alerts: &lost
          - exp_labels: {severity: critical, job: shop, endpoint: kafka, subscription: orders, instance: a}
            exp_annotations:
              summary: 'shop lost messages on kafka. Read its log, and run doctor.'
              runbook: docs/guides/on-call.md#longshoremessageslost

  - name: a plugin loses messages
    interval: 1m
    input_series:
      - {series: 'longshore_plugin_lost_messages_total{job="shop",instance="a",endpoint="kafka"}', values: '0x20 4x20'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LongshoreMessagesLost}
      - eval_time: 25m
        alertname: LongshoreMessagesLost
        exp_alerts: &pluginLost
          - exp_labels: {severity: critical, job: shop, endpoint: kafka, instance: a}
            exp_annotations:
              summary: 'shop lost messages on kafka. Read its log, and run doctor.'
              runbook: docs/guides/on-call.md#longshoremessageslost

  - name: a new pod starts with a loss, beside one without
    interval: 1m
    input_series:
      - {series: 'longshore_plugin_lost_messages_total{job="shop",endpoint="kafka",instance="a"}', values: '_x5 5000x30'}
      - {series: 'longshore_uptime_seconds{job="shop",instance="a"}', values: '_x5 20+60x30'}
      - {series: 'longshore_plugin_lost_messages_total{job="shop",endpoint="kafka",instance="b"}', values: '_x5 0x30'}
      - {series: 'longshore_uptime_seconds{job="shop",instance="b"}', values: '_x5 20+60x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: LongshoreMessagesLost}
      - {eval_time: 5m, alertname: LongshoreMessagesLost, exp_alerts: *pluginLost}
      - {eval_time: 16m, alertname: LongshoreMessagesLost}

  - name: a new pod exits after one scrape
    interval: 1m
    input_series:
      - {series: 'longshore_plugin_lost_messages_total{job="shop",endpoint="kafka",instance="a"}', values: '5000 stale'}
      - {series: 'longshore_uptime_seconds{job="shop",instance="a"}', values: '20 stale'}
    alert_rule_test:
      - {eval_time: 5m, alertname: LongshoreMessagesLost, exp_alerts: *pluginLost}
      - {eval_time: 11m, alertname: LongshoreMessagesLost}

  - name: a restarted process loses as many messages as the last one
    interval: 1m
    input_series:
      - {series: 'longshore_lost_messages_total{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '3x50'}
      - {series: 'longshore_uptime_seconds{job="shop",instance="a"}', values: '9000+60x19 20+60x30'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LongshoreMessagesLost}
      - {eval_time: 20m, alertname: LongshoreMessagesLost, exp_alerts: *lost}
      - {eval_time: 31m, alertname: LongshoreMessagesLost}

  - name: only a loss during a gap in the scrapes alerts
    interval: 1m
    input_series:
      - {series: 'longshore_lost_messages_total{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '3x5 stale _x20 3x20 stale _x20 4x20'}
      - {series: 'longshore_uptime_seconds{job="shop",instance="a"}', values: '9000+60x5 stale _x20 10620+60x20 stale _x20 13140+60x20'}
    alert_rule_test:
      - {eval_time: 0m, alertname: LongshoreMessagesLost}
      - {eval_time: 28m, alertname: LongshoreMessagesLost}
      - {eval_time: 70m, alertname: LongshoreMessagesLost, exp_alerts: *lost}
      - {eval_time: 81m, alertname: LongshoreMessagesLost}

  - name: a short outage is ignored
    interval: 1m
    input_series:
      - {series: 'longshore_ready{job="shop",instance="a"}', values: '1 0 0 0 1 0x10'}
    alert_rule_test:
      - {eval_time: 3m, alertname: LongshoreNotReady}
      - eval_time: 11m
        alertname: LongshoreNotReady
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: a}
            exp_annotations:
              summary: 'shop is not ready. /readyz gives the reason.'
              runbook: docs/guides/on-call.md#longshorenotready

  - name: a broker loses its quorum for almost two minutes, unlike a leader election or a plugin restart
    interval: 15s
    input_series:
      - {series: 'longshore_link_up{job="shop",instance="a",endpoint="rabbit"}', values: '1x3 0 1x2 0x6 1x10'}
      - {series: 'longshore_plugin_up{job="shop",instance="a",endpoint="rabbit"}', values: '1x30'}
      - {series: 'longshore_link_up{job="shop",instance="a",endpoint="crashed"}', values: '0x30'}
      - {series: 'longshore_plugin_up{job="shop",instance="a",endpoint="crashed"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LongshoreBrokerUnavailable}
      - eval_time: 3m30s
        alertname: LongshoreBrokerUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: a, endpoint: rabbit}
            exp_annotations:
              summary: 'The broker of rabbit is unreachable, blocks publishers or has no quorum. /readyz gives the reason.'
              runbook: docs/guides/on-call.md#longshorebrokerunavailable
      - {eval_time: 4m, alertname: LongshoreBrokerUnavailable}

  - name: replicas with one stall alert once, until it ends
    interval: 1m
    input_series:
      - {series: 'longshore_stall_age_seconds{job="shop",instance="a",waits_for="destination"}', values: '0x10'}
      - {series: 'longshore_stall_age_seconds{job="shop",instance="a",waits_for="destination",endpoint="nats"}', values: '_ _ 60 120 stale'}
      - {series: 'longshore_stall_age_seconds{job="shop",instance="b",waits_for="destination",endpoint="nats"}', values: '_ _ _ 60 stale'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LongshoreStalled}
      - eval_time: 3m
        alertname: LongshoreStalled
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, waits_for: destination, endpoint: nats}
            exp_annotations:
              summary: 'shop has waited for a destination for 2m 0s. longshore status gives the reason.'
              runbook: docs/guides/on-call.md#longshorestalled
      - {eval_time: 4m, alertname: LongshoreStalled}

  - name: a destination may fail briefly
    interval: 1m
    input_series:
      - {series: 'longshore_destinations_failing{job="shop",instance="a",endpoint="nats"}', values: '1x7 0 2x15'}
    alert_rule_test:
      - {eval_time: 7m, alertname: LongshoreDestinationFailing}
      - eval_time: 20m
        alertname: LongshoreDestinationFailing
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, endpoint: nats}
            exp_annotations:
              summary: 'Destinations on nats do not accept messages. longshore status names them.'
              runbook: docs/guides/on-call.md#longshoredestinationfailing

  - name: a handler may take some minutes
    interval: 1m
    input_series:
      - {series: 'longshore_handler_oldest_age_seconds{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0+60x15'}
    alert_rule_test:
      - {eval_time: 10m, alertname: LongshoreHandlerSlow}
      - eval_time: 11m
        alertname: LongshoreHandlerSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, endpoint: kafka, subscription: orders}
            exp_annotations:
              summary: 'A handler of orders has run for 11m 0s. L-SLOW in the log names its message.'
              runbook: docs/guides/on-call.md#longshorehandlerslow

  - name: 40 messages fail on a new pod with growing backoffs at the broker, and then succeed
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '240 280x1 320x3 360x7 400x15 440x40'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0x59 40x10'}
      - {series: 'longshore_backlog_unacked_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '40x59 0x10'}
      - {series: 'longshore_uptime_seconds{job="shop",instance="a"}', values: '20+60x70'}
    alert_rule_test:
      - {eval_time: 4m, alertname: LongshoreHandlersFailing}
      - eval_time: 5m
        alertname: LongshoreHandlersFailing
        exp_alerts: &failing
          - exp_labels: {severity: warning, job: shop, endpoint: kafka, subscription: orders}
            exp_annotations:
              summary: 'The handler of orders fails for most messages. longshore status gives the latest error.'
              runbook: docs/guides/on-call.md#longshorehandlersfailing
      - {eval_time: 59m, alertname: LongshoreHandlersFailing, exp_alerts: *failing}
      - {eval_time: 60m, alertname: LongshoreHandlersFailing}

  - name: a busy subscription has a few failures, then mostly failures, then a few again
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '0+20x59 2000+900x14 14620+20x20'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0+1000x59 59100+100x14 61500+1000x20'}
      - {series: 'longshore_local_retries_pending{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '30x95'}
    alert_rule_test:
      - {eval_time: 59m, alertname: LongshoreHandlersFailing}
      - {eval_time: 70m, alertname: LongshoreHandlersFailing, exp_alerts: *failing}
      - {eval_time: 80m, alertname: LongshoreHandlersFailing}

  - name: one message fails every second, and then 40 do
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '0+60x40'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0x40'}
      - {series: 'longshore_local_retries_pending{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '1x29 40x10'}
    alert_rule_test:
      - {eval_time: 29m, alertname: LongshoreHandlersFailing}
      - {eval_time: 35m, alertname: LongshoreHandlersFailing, exp_alerts: *failing}

  - name: one message fails beside 40 that are snoozed
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '0 1x20'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0x21'}
      - {series: 'longshore_backlog_unacked_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '41x21'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LongshoreHandlersFailing}

  - name: messages are dead-lettered without a retry
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="dead_lettered"}', values: '0+10x20'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0+1x20'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LongshoreHandlersFailing, exp_alerts: *failing}

  - name: messages are held behind one failed key, and then retry copies wait
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '0+40x30'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0x30'}
      - {series: 'longshore_local_retries_pending{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '1x30'}
      - {series: 'longshore_held_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '40x30'}
      - {series: 'longshore_delayed_pending{job="shop",instance="a"}', values: '41x19 81x10'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LongshoreHandlersFailing}
      - {eval_time: 25m, alertname: LongshoreHandlersFailing, exp_alerts: *failing}

  - name: messages only wait for an outage, and then a few fail beside them
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '0+600x89 54010+610x20'}
      - {series: 'longshore_waited_messages_total{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0+600x110'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0x110'}
      - {series: 'longshore_local_retries_pending{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0+600x110'}
      - {series: 'longshore_uptime_seconds{job="shop",instance="a"}', values: '20+60x110'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LongshoreHandlersFailing}
      - {eval_time: 89m, alertname: LongshoreHandlersFailing}
      - {eval_time: 100m, alertname: LongshoreHandlersFailing, exp_alerts: *failing}

  - name: most messages are held behind keys that keep failing, and then a destination fails too
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '0+128x40'}
      - {series: 'longshore_waited_messages_total{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0+120x40'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0+60x40'}
      - {series: 'longshore_local_retries_pending{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '8x40'}
      - {series: 'longshore_held_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0+120x40'}
      - {series: 'longshore_destinations_failing{job="shop",endpoint="uplink",instance="a"}', values: '0x29 1x10'}
    alert_rule_test:
      - {eval_time: 7m, alertname: LongshoreHandlersFailing, exp_alerts: *failing}
      - {eval_time: 29m, alertname: LongshoreHandlersFailing, exp_alerts: *failing}
      - {eval_time: 30m, alertname: LongshoreHandlersFailing}

  - name: messages are held behind keys that only wait
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '0+120x20'}
      - {series: 'longshore_waited_messages_total{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0+120x20'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0x20'}
      - {series: 'longshore_local_retries_pending{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '8x20'}
      - {series: 'longshore_held_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0+120x20'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LongshoreHandlersFailing}

  - name: messages wait on one replica, and then fail on one whose waits are not scraped
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '0+600x40'}
      - {series: 'longshore_waited_messages_total{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0+600x40'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0x40'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="old",result="retried"}', values: '0x20 40+40x19'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="old",result="acked"}', values: '0x40'}
      - {series: 'longshore_local_retries_pending{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0+600x40'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LongshoreHandlersFailing}
      - {eval_time: 30m, alertname: LongshoreHandlersFailing, exp_alerts: *failing}

  - name: one plugin restart is ignored
    interval: 1m
    input_series:
      - {series: 'longshore_plugin_restarts_total{job="shop",instance="a",endpoint="kafka"}', values: '0 1x10 2+1x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: LongshorePluginRestarting}
      - eval_time: 20m
        alertname: LongshorePluginRestarting
        exp_alerts: &restarting
          - exp_labels: {severity: warning, job: shop, endpoint: kafka, instance: a}
            exp_annotations:
              summary: 'The plugin of kafka keeps crashing. The console shows its output.'
              runbook: docs/guides/on-call.md#longshorepluginrestarting

  - name: a new pod starts with plugin restarts
    interval: 1m
    input_series:
      - {series: 'longshore_plugin_restarts_total{job="shop",endpoint="kafka",instance="a"}', values: '3x3 4x20'}
      - {series: 'longshore_uptime_seconds{job="shop",instance="a"}', values: '20+60x24'}
    alert_rule_test:
      - {eval_time: 3m, alertname: LongshorePluginRestarting}
      - {eval_time: 4m, alertname: LongshorePluginRestarting, exp_alerts: *restarting}
      - {eval_time: 15m, alertname: LongshorePluginRestarting}

  - name: acks are not discards
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0+5x20'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="dropped"}', values: '0x10 1x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: LongshoreMessagesDiscarded}
      - eval_time: 15m
        alertname: LongshoreMessagesDiscarded
        exp_alerts: &discarded
          - exp_labels: {severity: warning, job: shop, endpoint: kafka, subscription: orders}
            exp_annotations:
              summary: 'orders discards messages. Store dead letters, unless it drops them on purpose.'
              runbook: docs/guides/on-call.md#longshoremessagesdiscarded

  - name: a new pod starts with discards, and has more during a gap in the scrapes
    interval: 1m
    input_series:
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="dropped"}', values: '7x15 stale _x20 8x20'}
      - {series: 'longshore_uptime_seconds{job="shop",instance="a"}', values: '20+60x15 stale _x20 2240+60x20'}
    alert_rule_test:
      - {eval_time: 0m, alertname: LongshoreMessagesDiscarded, exp_alerts: *discarded}
      - {eval_time: 11m, alertname: LongshoreMessagesDiscarded}
      - {eval_time: 38m, alertname: LongshoreMessagesDiscarded, exp_alerts: *discarded}

  - name: replicas do not multiply dead letters
    interval: 1m
    input_series:
      - {series: 'longshore_dead_letters_stored{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0 36x10'}
      - {series: 'longshore_dead_letters_stored{job="shop",endpoint="kafka",subscription="orders",instance="b"}', values: '0 36x10'}
      - {series: 'longshore_dead_letters_stored{job="shop",endpoint="kafka",subscription="healthy",instance="a"}', values: '0x11'}
    alert_rule_test:
      - {eval_time: 3m, alertname: LongshoreDeadLettersStored}
      - eval_time: 10m
        alertname: LongshoreDeadLettersStored
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, endpoint: kafka, subscription: orders}
            exp_annotations:
              summary: 'shop has 36 dead letters. Replay or delete them.'
              runbook: docs/guides/on-call.md#longshoredeadlettersstored

  - name: a retry may be a little late
    interval: 1m
    input_series:
      - {series: 'longshore_retry_overdue_seconds{job="shop",instance="a"}', values: '0+60x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: LongshoreRetryOverdue}
      - eval_time: 10m
        alertname: LongshoreRetryOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: 'A retry of shop is 10m 0s late. Look for a paused or overloaded subscription.'
              runbook: docs/guides/on-call.md#longshoreretryoverdue

  - name: parked and orphaned messages add up
    interval: 1m
    input_series:
      - {series: 'longshore_journal_parked{job="shop",instance="a"}', values: '2x20'}
      - {series: 'longshore_journal_orphaned{job="shop",instance="a"}', values: '3x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: LongshoreRetriesStuck}
      - eval_time: 20m
        alertname: LongshoreRetriesStuck
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: 'shop cannot deliver 5 stored messages. longshore retries list shows them.'
              runbook: docs/guides/on-call.md#longshoreretriesstuck

  - name: a key alerts only if messages wait behind it
    interval: 1m
    input_series:
      - {series: 'longshore_held_keys{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '2x80'}
      - {series: 'longshore_held_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x40 9x40'}
    alert_rule_test:
      - {eval_time: 40m, alertname: LongshoreKeysHeld}
      - eval_time: 75m
        alertname: LongshoreKeysHeld
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, endpoint: kafka, subscription: orders}
            exp_annotations:
              summary: 'Messages of orders wait behind 2 keys. The console shows what holds them.'
              runbook: docs/guides/on-call.md#longshorekeysheld

  - name: a shrinking backlog is ignored
    interval: 1m
    input_series:
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '9000-100x30 6000+100x30'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x61'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LongshoreBacklogGrowing}
      - eval_time: 60m
        alertname: LongshoreBacklogGrowing
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, endpoint: kafka, subscription: orders}
            exp_annotations:
              summary: 'orders is falling behind. Add workers or replicas.'
              runbook: docs/guides/on-call.md#longshorebackloggrowing

  - name: a growing number of backoffs is not a growing backlog
    interval: 1m
    input_series:
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '2000+100x30'}
      - {series: 'longshore_backlog_unacked_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '2000+100x30'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LongshoreBacklogGrowing}

  - name: an idle replica is not a stall
    interval: 1m
    input_series:
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '5x50'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x50'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="acked"}', values: '0+9x30 270x20'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="b",result="acked"}', values: '0x50'}
    alert_rule_test:
      - {eval_time: 30m, alertname: LongshoreBacklogStalled}
      - eval_time: 50m
        alertname: LongshoreBacklogStalled
        exp_alerts: &stalled
          - exp_labels: {severity: critical, job: shop, endpoint: kafka, subscription: orders}
            exp_annotations:
              summary: 'orders has a backlog and finishes nothing. Look for a pause or a hung handler.'
              runbook: docs/guides/on-call.md#longshorebacklogstalled

  - name: a long backoff that began on a replaced pod is not a stall, unlike a message that waits behind it
    interval: 1m
    input_series:
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="new"}', values: '1x29 2x20'}
      - {series: 'longshore_backlog_unacked_messages{job="shop",endpoint="kafka",subscription="orders",instance="new"}', values: '1x50'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="new"}', values: '0x50'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="new",result="retried"}', values: '0x50'}
    alert_rule_test:
      - {eval_time: 29m, alertname: LongshoreBacklogStalled}
      - {eval_time: 40m, alertname: LongshoreBacklogStalled, exp_alerts: *stalled}

  - name: retries of one message do not hide unread ones, until those are read
    interval: 1m
    input_series:
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '100+1x19 110-10x10'}
      - {series: 'longshore_backlog_unacked_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '1x30'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x30'}
      - {series: 'longshore_settlements_total{job="shop",endpoint="kafka",subscription="orders",instance="a",result="retried"}', values: '0+1x30'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LongshoreBacklogStalled, exp_alerts: *stalled}
      - {eval_time: 21m, alertname: LongshoreBacklogStalled}

  - name: snoozes on two replicas hold back commits, and then a handler hangs
    interval: 1m
    input_series:
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '7x50'}
      - {series: 'longshore_backlog_unacked_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x50'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '3x50'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="b"}', values: '4x50'}
      - {series: 'longshore_handler_oldest_age_seconds{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x29 0+60x20'}
    alert_rule_test:
      - {eval_time: 29m, alertname: LongshoreBacklogStalled}
      - {eval_time: 47m, alertname: LongshoreBacklogStalled, exp_alerts: *stalled}

  - name: a pause holds back a retry
    interval: 1m
    input_series:
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '1x40'}
      - {series: 'longshore_backlog_unacked_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '1x40'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x40'}
      - {series: 'longshore_subscription_state{job="shop",endpoint="kafka",subscription="orders",instance="a",state="paused"}', values: '0x19 1x20'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LongshoreBacklogStalled}
      - {eval_time: 30m, alertname: LongshoreBacklogStalled, exp_alerts: *stalled}

  - name: a rate limit is not a stall
    interval: 1m
    input_series:
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '500x50'}
      - {series: 'longshore_backlog_unacked_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '16x50'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x50'}
      - {series: 'longshore_rate_limited{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '1x29 0x20'}
    alert_rule_test:
      - {eval_time: 29m, alertname: LongshoreBacklogStalled}
      - {eval_time: 40m, alertname: LongshoreBacklogStalled, exp_alerts: *stalled}

  - name: a changed source alerts once for all replicas, through a deploy, until it is dismissed
    interval: 1m
    input_series:
      - {series: 'longshore_problems{job="shop",instance="a",kind="source_changed",severity="warning"}', values: '1x5 stale'}
      - {series: 'longshore_problems{job="shop",instance="b",kind="source_changed",severity="warning"}', values: '_x4 1x15 0x5'}
      - {series: 'longshore_problems{job="shop",instance="c",kind="source_changed",severity="warning"}', values: '_x7 1x12 0x5'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LongshoreProblem}
      - eval_time: 10m
        alertname: LongshoreProblem
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, kind: source_changed}
            exp_annotations:
              summary: 'shop has a problem of kind source_changed. longshore status says what to do.'
              runbook: docs/guides/on-call.md#longshoreproblem
      - {eval_time: 20m, alertname: LongshoreProblem}

  - name: an unread source, a slow deploy and a problem with its own alert are left out
    interval: 1m
    input_series:
      - {series: 'longshore_problems{job="shop",instance="a",kind="source_unread",severity="warning"}', values: '1x40'}
      - {series: 'longshore_problems{job="shop",instance="a",kind="starting",severity="warning"}', values: '1x40'}
      - {series: 'longshore_problems{job="shop",instance="a",kind="stopping",severity="warning"}', values: '1x40'}
      - {series: 'longshore_problems{job="shop",instance="a",kind="dead_letters",severity="warning"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 40m, alertname: LongshoreProblem}

  - name: a blocked subscription alerts although its backlog is unknown
    interval: 1m
    input_series:
      - {series: 'longshore_problems{job="shop",instance="a",kind="blocked",severity="critical"}', values: '0 1x30'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LongshoreProblem}
      - eval_time: 21m
        alertname: LongshoreProblem
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, kind: blocked}
            exp_annotations:
              summary: 'shop has a problem of kind blocked. longshore status says what to do.'
              runbook: docs/guides/on-call.md#longshoreproblem

  - name: a blocked subscription with a backlog alerts once
    interval: 1m
    input_series:
      - {series: 'longshore_problems{job="shop",instance="a",kind="blocked",severity="critical"}', values: '0 1x30'}
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x5 50x30'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x50'}
    alert_rule_test:
      - {eval_time: 15m, alertname: LongshoreProblem}
      - {eval_time: 21m, alertname: LongshoreProblem}
      - {eval_time: 21m, alertname: LongshoreBacklogStalled, exp_alerts: *stalled}

  - name: an ordinary move is silent, unless its retries stay late
    interval: 1m
    input_series:
      - {series: 'longshore_problems{job="shop",instance="a",kind="move",severity="warning"}', values: '1x19 0x20'}
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '50x19 0x20'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x50'}
      - {series: 'longshore_retry_overdue_seconds{job="shop",instance="a"}', values: '0+60x30'}
    alert_rule_test:
      - {eval_time: 19m, alertname: LongshoreProblem}
      - {eval_time: 19m, alertname: LongshoreBacklogStalled}
      - {eval_time: 19m, alertname: LongshoreRetryOverdue}
      - {eval_time: 22m, alertname: LongshoreRetryOverdue}
      - {eval_time: 30m, alertname: LongshoreMoveUnfinished}
      - eval_time: 30m
        alertname: LongshoreRetryOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: 'A retry of shop is 30m 0s late. Look for a paused or overloaded subscription.'
              runbook: docs/guides/on-call.md#longshoreretryoverdue

  - name: a move is forgotten after its deploy
    interval: 1m
    input_series:
      - {series: 'longshore_problems{job="shop",instance="a",kind="move",severity="warning"}', values: '1x10 stale'}
      - {series: 'longshore_problems{job="shop",instance="b",kind="move",severity="warning"}', values: '_x9 1x40'}
      - {series: 'longshore_backlog_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '50x50'}
      - {series: 'longshore_uncommitted_messages{job="shop",endpoint="kafka",subscription="orders",instance="a"}', values: '0x50'}
    alert_rule_test:
      - {eval_time: 29m, alertname: LongshoreMoveUnfinished}
      - eval_time: 30m
        alertname: LongshoreMoveUnfinished
        exp_alerts:
          - exp_labels: {severity: critical, job: shop}
            exp_annotations:
              summary: 'A move has stopped handlers and the outbox of shop for 30 minutes. Finish or abort it.'
              runbook: docs/guides/on-call.md#longshoremoveunfinished
      - {eval_time: 40m, alertname: LongshoreProblem}
      - {eval_time: 40m, alertname: LongshoreBacklogStalled, exp_alerts: *stalled}
