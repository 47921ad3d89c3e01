# A bound queue receives its own messages.
pattern: queue
bind: tcp://127.0.0.1:0
