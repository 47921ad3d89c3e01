# SPDX-License-Identifier: Apache-2.0
# Prometheus alert rules for longshore. They expect one job for each service. Replicas that share a
# journal or a consumer group report the same totals, so those rules aggregate with max.
# Each runbook annotation names the section of longshore's manual that says what to do.
groups:
  - name: longshore
    rules:
      # The backlog without the messages that were already delivered, such as retries and snoozes.
      # Kafka reports those as uncommitted, for each replica. The unacked metric can be missing.
      - record: subscription:longshore_unread_messages:max
        expr: >-
          max by (job, endpoint, subscription) (longshore_backlog_messages - longshore_backlog_unacked_messages or longshore_backlog_messages)
          - sum by (job, endpoint, subscription) (longshore_uncommitted_messages)

      - record: subscription:longshore_settlements:increase5m
        expr: sum by (job, endpoint, subscription, result) (increase(longshore_settlements_total[5m]))

      - record: subscription:longshore_settlements:increase1h
        expr: >-
          sum by (job, endpoint, subscription, result) (
            longshore_settlements_total and on (job, instance) longshore_uptime_seconds < 3600
            or increase(longshore_settlements_total[1h]))

      # Failed attempts. Messages that only wait, as for an outage, count as retried but have not failed.
      # If the waited metric is not scraped, all retries count.
      - record: subscription:longshore_failures:increase5m
        expr: >-
          sum without (result) (subscription:longshore_settlements:increase5m{result=~"retried|dead_lettered"})
            - sum by (job, endpoint, subscription) (increase(longshore_waited_messages_total[5m]))
          or sum without (result) (subscription:longshore_settlements:increase5m{result=~"retried|dead_lettered"})

      - record: subscription:longshore_failures:increase1h
        expr: >-
          sum without (result) (subscription:longshore_settlements:increase1h{result=~"retried|dead_lettered"})
            - sum by (job, endpoint, subscription) (
              longshore_waited_messages_total and on (job, instance) longshore_uptime_seconds < 3600
              or increase(longshore_waited_messages_total[1h]))
          or sum without (result) (subscription:longshore_settlements:increase1h{result=~"retried|dead_lettered"})

      # increase() misses what a process counted before its first scrape, so the second line takes the
      # whole count of a new process. The third finds a rise during a long gap between scrapes.
      - alert: LongshoreMessagesLost
        expr: >-
          increase(longshore_lost_messages_total[10m]) > 0
          or last_over_time(longshore_lost_messages_total[10m]) > 0 and on (job, instance) last_over_time(longshore_uptime_seconds[10m]) < 600
          or longshore_lost_messages_total > last_over_time(longshore_lost_messages_total[6h] offset 10m)

          or increase(longshore_plugin_lost_messages_total[10m]) > 0
          or last_over_time(longshore_plugin_lost_messages_total[10m]) > 0 and on (job, instance) last_over_time(longshore_uptime_seconds[10m]) < 600
          or longshore_plugin_lost_messages_total > last_over_time(longshore_plugin_lost_messages_total[6h] offset 10m)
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

      # Most attempts failed in the last 5 minutes, or in the last hour if backoffs are long and nothing
      # succeeds. Snoozes are not attempts. One bad message can fail often, so at least 5 must be waiting
      # for a retry or have just been given up. Waiting retry copies are counted only for the whole service.
      # Messages that are held behind failed keys count too, unless a destination or link is down and explains their wait.
      - alert: LongshoreHandlersFailing
        expr: >-
          (
            subscription:longshore_failures:increase1h >= 10
            and (
              subscription:longshore_failures:increase5m > ignoring (result) subscription:longshore_settlements:increase5m{result="acked"}
              or subscription:longshore_failures:increase1h > ignoring (result) subscription:longshore_settlements:increase1h{result="acked"}
                unless ignoring (result) subscription:longshore_settlements:increase5m{result="acked"} > 0)
            or subscription:longshore_failures:increase1h >= 5
            and sum without (result) (subscription:longshore_settlements:increase5m{result=~"retried|dead_lettered"})
              > ignoring (result) subscription:longshore_settlements:increase5m{result="acked"}
            and on (job, endpoint, subscription) longshore_held_messages >= 5
            unless on (job) (longshore_destinations_failing > 0 or longshore_link_up == 0))
          and on (job, endpoint, subscription) (
            longshore_local_retries_pending >= 5
            or longshore_backlog_unacked_messages >= 5
            or subscription:longshore_settlements:increase5m{result=~"dead_lettered|dropped"} >= 5
            or longshore_local_retries_pending and on (job, instance)
              sum by (job, instance) (longshore_delayed_pending)
              - sum by (job, instance) (longshore_local_retries_pending + longshore_held_messages) >= 5)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The handler of {{ $labels.subscription }} fails for most messages. longshore status gives the latest error."
          runbook: docs/guides/on-call.md#longshorehandlersfailing

      # increase() extrapolates, so 3 restarts can count as a little more than 3.
      - alert: LongshorePluginRestarting
        expr: >-
          increase(longshore_plugin_restarts_total[10m]) >= 4
          or longshore_plugin_restarts_total >= 4 and on (job, instance) longshore_uptime_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "The plugin of {{ $labels.endpoint }} keeps crashing. The console shows its output."
          runbook: docs/guides/on-call.md#longshorepluginrestarting

      # See LongshoreMessagesLost for the three conditions.
      - alert: LongshoreMessagesDiscarded
        expr: >-
          sum by (job, endpoint, subscription) (
            increase(longshore_settlements_total{result="dropped"}[10m]) > 0
            or last_over_time(longshore_settlements_total{result="dropped"}[10m]) > 0 and on (job, instance) last_over_time(longshore_uptime_seconds[10m]) < 600
            or longshore_settlements_total{result="dropped"} > last_over_time(longshore_settlements_total{result="dropped"}[6h] offset 10m))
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

      # The problem is only a warning, because a move is planned. A forgotten one is an outage.
      - alert: LongshoreMoveUnfinished
        expr: max by (job) (longshore_problems{kind="move"}) > 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "A move has stopped handlers and the outbox of {{ $labels.job }} for 30 minutes. Finish or abort it."
          runbook: docs/guides/on-call.md#longshoremoveunfinished

      # Retries wait during a move, and need some time to catch up after it.
      - alert: LongshoreRetryOverdue
        expr: >-
          max by (job) (longshore_retry_overdue_seconds) > 300
          unless on (job) max_over_time(longshore_problems{kind="move"}[5m]) > 0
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
        expr: subscription:longshore_unread_messages:max > 1000 and deriv(subscription:longshore_unread_messages:max[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subscription }} is falling behind. Add workers or replicas."
          runbook: docs/guides/on-call.md#longshorebackloggrowing

      # Delivered messages may be waiting on purpose, so they count only beside a pause or a hung handler.
      # Retries count as progress only if unread messages are being read too. A move excuses a
      # backlog only for its first 30 minutes, because the backlog may be on another endpoint.
      - alert: LongshoreBacklogStalled
        expr: >-
          (
            subscription:longshore_unread_messages:max > 0
            or max by (job, endpoint, subscription) (longshore_backlog_messages) > 0
              and on (job, endpoint, subscription) (longshore_subscription_state{state="paused"} == 1 or longshore_handler_oldest_age_seconds > 300))
          unless on (job, endpoint, subscription) (
            subscription:longshore_settlements:increase5m{result=~"acked|dropped|dead_lettered|parked|moved"} > 0
            or subscription:longshore_settlements:increase5m{result="retried"} > 0
              and ignoring (result) resets(subscription:longshore_unread_messages:max[5m]) > 0
            or longshore_rate_limited == 1)
          unless on (job) ALERTS{alertname="LongshoreMoveUnfinished", alertstate="pending"}
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.subscription }} has a backlog and finishes nothing. Look for a pause or a hung handler."
          runbook: docs/guides/on-call.md#longshorebacklogstalled

      # Covers every kind of problem that is not excluded here, with the problem's own severity.
      # The kinds on the first line need no alert, and those on the next two have one above.
      # Those on the fourth raise one above only in some cases, such as when the broker reports a
      # backlog. They wait 10 minutes longer, and alert here if that has not happened.
      - alert: LongshoreProblem
        expr: >-
          max by (job, kind, severity) (
            longshore_problems{
              kind!~"source_unread|starting|stopping|unlisted",
              kind!~"lost|journal|pool|journal_stalled|move_missed|plugin|broker|subscription|registry|destination|broker_stalled",
              kind!~"handlers_failing|move|paused|handler_slow|discarded|parked|orphaned|keys_held|overdue|backlog|dead_letters",
              kind!~"lock|blocked|circuit_open"}
            or min_over_time(longshore_problems{kind=~"lock|blocked|circuit_open"}[10m])
              unless on (job) ALERTS{alertname=~"Longshore(NotReady|Stalled|BacklogStalled|HandlersFailing)", alertstate="firing"}
          ) > 0
        for: 10m
        annotations:
          summary: "{{ $labels.job }} has a problem of kind {{ $labels.kind }}. longshore status says what to do."
          runbook: docs/guides/on-call.md#longshoreproblem
