# A bound fan-out receives its own messages that match the subscription prefix.
pattern: fan-out
bind: "ipc://{dir}/events.sock"
