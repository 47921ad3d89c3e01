# With loopback, the pipe receives its own messages.
loopback: true
