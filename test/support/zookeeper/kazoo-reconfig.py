"""Reconfigures an ensemble with kazoo, and prints the new config or the error's name.

kazoo-reconfig.py <host:port,...> <user:password or -> <joining> <leaving> <new members> <from version>
"""

import sys

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

hosts, login, joining, leaving, members, version = sys.argv[1:7]
client = KazooClient(hosts, auth_data=[] if login == "-" else [("digest", login)])
client.start(timeout=20)
try:
    data, _ = client.reconfig(joining or None, leaving or None, members or None, int(version))
    print(data.decode())
except KazooException as error:
    print(type(error).__name__)
client.stop()
