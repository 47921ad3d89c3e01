# reports.sh substitutes the URL of the server it starts.
url: BROKER_URL
