"""Each line of input is a producer's config as JSON. It writes one record, and one line says "ok" or names the error."""

import json
import sys
import time

from confluent_kafka import KafkaError, Producer

for line in sys.stdin:
    config = json.loads(line)
    outcomes = []

    def on_error(error):
        if error.code() == KafkaError._AUTHENTICATION:
            outcomes.append(error.str())

    token = config.pop("token", None)
    if token is not None:
        config["oauth_cb"] = lambda _config: (token, time.time() + 600)
    producer = Producer({**config, "error_cb": on_error, "log_level": 0})
    producer.produce("logins", b"confluent", on_delivery=lambda error, _record: outcomes.append(str(error or "ok")))
    while not outcomes:
        producer.poll(0.05)
    producer.purge()
    print(outcomes[0])
