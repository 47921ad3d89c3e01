# Settings for `longshore conform` with a shared subscription. The card is made with
# a Pulsar of its own in place of this port, and what is published is collected by
# internal/testkit/pulsarbroker/longshore-pulsar-outside.
url: pulsar://127.0.0.1:6650
default_subscription: conform
