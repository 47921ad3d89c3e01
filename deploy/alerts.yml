# SPDX-License-Identifier: Apache-2.0
# Prometheus alert rules for longshore. They expect one job for each service. Replicas that share a
# journal or a consumer group report the same totals, so those rules aggregate with max.
# Each runbook annotation names the section of longshore's manual that says what to do.
groups:
  - name: longshore
    rules:
      - alert: LongshoreMessagesLost
        expr: increase(longshore_lost_messages_total[10m]) > 0 or increase(longshore_plugin_lost_messages_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} lost messages on {{ $labels.endpoint }}. Read its log, and run doctor."
          runbook: docs/guides/on-call.md#longshoremessageslost

      - alert: LongshoreNotReady
        expr: longshore_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} is not ready. /readyz gives the reason."
          runbook: docs/guides/on-call.md#longshorenotready

      # Includes a broker that answers but has lost its quorum. The delay outlasts a leader election.
      - alert: LongshoreBrokerUnavailable
        expr: longshore_link_up == 0 and longshore_plugin_up == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The broker of {{ $labels.endpoint }} is unreachable, blocks publishers or has no quorum. /readyz gives the reason."
          runbook: docs/guides/on-call.md#longshorebrokerunavailable

      - alert: LongshoreStalled
        expr: max by (job, waits_for, endpoint, subscription) (longshore_stall_age_seconds) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has waited for a {{ $labels.waits_for }} for {{ $value | humanizeDuration }}. longshore status gives the reason."
          runbook: docs/guides/on-call.md#longshorestalled

      - alert: LongshoreDestinationFailing
        expr: max by (job, endpoint) (longshore_destinations_failing) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Destinations on {{ $labels.endpoint }} do not accept messages. longshore status names them."
          runbook: docs/guides/on-call.md#longshoredestinationfailing

      - alert: LongshoreHandlerSlow
        expr: max by (job, endpoint, subscription) (longshore_handler_oldest_age_seconds) > 600
        labels: {severity: warning}
        annotations:
          summary: "A handler of {{ $labels.subscription }} has run for {{ $value | humanizeDuration }}. L-SLOW in the log names its message."
          runbook: docs/guides/on-call.md#longshorehandlerslow

      - alert: LongshorePluginRestarting
        expr: increase(longshore_plugin_restarts_total[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "The plugin of {{ $labels.endpoint }} keeps crashing. The console shows its output."
          runbook: docs/guides/on-call.md#longshorepluginrestarting

      - alert: LongshoreMessagesDiscarded
        expr: sum by (job, endpoint, subscription) (increase(longshore_settlements_total{result="dropped"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subscription }} discards messages. Store dead letters, unless it drops them on purpose."
          runbook: docs/guides/on-call.md#longshoremessagesdiscarded

      - alert: LongshoreDeadLettersStored
        expr: max by (job, endpoint, subscription) (longshore_dead_letters_stored) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} dead letters. Replay or delete them."
          runbook: docs/guides/on-call.md#longshoredeadlettersstored

      - alert: LongshoreRetryOverdue
        expr: max by (job) (longshore_retry_overdue_seconds) > 300
        labels: {severity: warning}
        annotations:
          summary: "A retry of {{ $labels.job }} is {{ $value | humanizeDuration }} late. Look for a paused or overloaded subscription."
          runbook: docs/guides/on-call.md#longshoreretryoverdue

      - alert: LongshoreRetriesStuck
        expr: max by (job) (longshore_journal_parked + longshore_journal_orphaned) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} cannot deliver {{ $value }} stored messages. longshore retries list shows them."
          runbook: docs/guides/on-call.md#longshoreretriesstuck

      - alert: LongshoreKeysHeld
        expr: max by (job, endpoint, subscription) (longshore_held_keys and longshore_held_messages > 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Messages of {{ $labels.subscription }} wait behind {{ $value }} keys. The console shows what holds them."
          runbook: docs/guides/on-call.md#longshorekeysheld

      - alert: LongshoreBacklogGrowing
        expr: max by (job, endpoint, subscription) (longshore_backlog_messages > 1000 and deriv(longshore_backlog_messages[10m]) > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subscription }} is falling behind. Add workers or replicas."
          runbook: docs/guides/on-call.md#longshorebackloggrowing

      - alert: LongshoreBacklogStalled
        expr: >-
          max by (job, endpoint, subscription) (longshore_backlog_messages) > 0
          and sum by (job, endpoint, subscription) (increase(longshore_settlements_total[5m])) == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.subscription }} has a backlog and finishes nothing. Look for a pause or a hung handler."
          runbook: docs/guides/on-call.md#longshorebacklogstalled
