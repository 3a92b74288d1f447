"""Calls the test kit's routes of the console."""

import json
import os
from collections.abc import Mapping
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlsplit

from ._errors import OdradekError
from ._process import UpProcess
from ._values import as_text, without_none

# Longer than any route waits.
_RESPONSE_SECONDS_MAX = 300
# The console's limit. It may close the connection before a larger body is sent, which would hide its error.
_BODY_MEBIBYTES_MAX = 4


class Api:
    def __init__(self, process: UpProcess, ready: Mapping[str, Any]) -> None:
        self.is_closed = False
        self._process = process
        self._address = urlsplit(ready["console"]).netloc
        self._headers = {"Content-Type": "application/json"}
        token_file = ready.get("consoleTokenFile")
        token = Path(token_file).read_text("utf-8").strip() if token_file else os.environ.get("ODRADEK_CONSOLE_TOKEN")
        if token:
            self._headers["Authorization"] = f"Bearer {token}"

    def get(self, path: str, /, **fields: object) -> Any:
        query = urlencode({name: as_text(value) for name, value in without_none(fields).items()})
        return self._call("GET", f"{path}?{query}")

    def post(self, path: str, /, **fields: object) -> Any:
        body = json.dumps(without_none(fields), separators=(",", ":")).encode()
        if len(body) > _BODY_MEBIBYTES_MAX * 2**20:
            raise OdradekError(
                "ERR_USAGE",
                f"the call takes more than {_BODY_MEBIBYTES_MAX} MiB as JSON: split it, or use a Kafka client",
            )
        return self._call("POST", path, body)

    def delete(self, path: str) -> Any:
        return self._call("DELETE", path)

    def _call(self, method: str, path: str, body: bytes | None = None) -> Any:
        if self.is_closed:
            raise OdradekError("ERR_CLOSED", "the cluster is closed")
        # Unlike urllib, http.client ignores HTTP_PROXY. A connection for each call is safe in threads and after a fork.
        connection = HTTPConnection(self._address, timeout=_RESPONSE_SECONDS_MAX)
        try:
            connection.request(method, f"/api/faults{path}", body, self._headers)
            response = connection.getresponse()
            result = json.load(response)
        except (OSError, HTTPException, json.JSONDecodeError) as error:
            raise self._process.failure("ERR_CONSOLE", f"the cluster did not respond ({error})") from None
        finally:
            connection.close()
        if response.status == HTTPStatus.OK:
            return result
        code, message = result["error"]["code"], result["error"]["message"]
        raise OdradekError("ERR_USAGE" if code == "ERR_INPUT" else code, message)
