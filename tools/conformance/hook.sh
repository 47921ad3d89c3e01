#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# hook.sh has the --create, --refuse and --restart commands that reports.sh uses, and its other requests to Pulsar.
set -euo pipefail
request() { curl --silent --show-error --noproxy '*' --max-time 60 --header 'Content-Type: application/json' "$@"; }
topic=admin/v2/persistent/public/default/${LONGSHORE_CONFORM_NAME:-}
case $1 in
mosquitto-refuse) # ACL_FILE PID. Mosquitto has no size limit for one topic, so it refuses every message.
	echo "topic deny $LONGSHORE_CONFORM_NAME" >>"$2"
	kill -HUP "$3"
	;;
pulsar-setup) # ADMIN_URL
	request --fail --data '{"allowAutoTopicCreation": false}' "$2/admin/v2/namespaces/public/default/autoTopicCreation"
	;;
pulsar-version) # ADMIN_URL
	request --fail "$2/admin/v2/brokers/version"
	;;
pulsar-create) # ADMIN_URL
	status=$(request --request PUT --output /dev/null --write-out '%{http_code}' "$2/$topic")
	[ "$status" = 204 ] || [ "$status" = 409 ] # 409 means that it exists
	;;
pulsar-refuse) # ADMIN_URL
	request --fail --data 2048 "$2/$topic/maxMessageSize"
	until [ "$(request "$2/$topic/maxMessageSize")" = 2048 ]; do sleep 0.05; done
	;;
restart) # OUTPUT_FILE PID. longshore-broker prints more lines after each start.
	starts=$(wc -l <"$2")
	kill -HUP "$3"
	while [ "$(wc -l <"$2")" = "$starts" ]; do
		kill -0 "$3"
		sleep 0.05
	done
	;;
*)
	echo "unknown hook $1" >&2
	exit 2
	;;
esac
