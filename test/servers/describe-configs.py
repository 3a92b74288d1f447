# describe-configs.py CLIENT TYPE:NAME...: prints each resource's effective configs. CLIENT is librdkafka's settings, in JSON.
import json
import sys

from confluent_kafka.admin import AdminClient, ConfigResource

admin = AdminClient(json.loads(sys.argv[1]))
configs = {}
for name in sys.argv[2:]:
    [future] = admin.describe_configs([ConfigResource(*name.split(":"))]).values()
    configs[name] = {key: entry.value for key, entry in future.result().items()}
print(json.dumps(configs))
