# Some cases publish before they subscribe.
start: beginning
