#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Translates a word. Exit status 75 retries the line, and 65 gives up on it.
# A line for which nothing is printed is skipped.
word=$(cat)
case $word in
"" | "#"*) ;;
harbour) echo "port" ;;
pier) # the dictionary is busy the first two times
	[ "$LONGSHORE_ATTEMPT" -ge 3 ] || { echo "the dictionary is busy" >&2; exit 75; }
	echo "jetty" ;;
crane) echo "hoist" ;;
*) echo "no word for $word" >&2; exit 65 ;;
esac
