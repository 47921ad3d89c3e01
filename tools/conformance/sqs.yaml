# reports.sh substitutes the URL of the moto server it starts.
endpoint: BROKER_URL
region: us-east-1
access_key_id: testing
secret_access_key: moto-accepts-anything
