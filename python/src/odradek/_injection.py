from typing import Self

from ._api import Api
from ._errors import OdradekError


class Injection:
    """The result of `inject`. A `with` block removes it at its end."""

    def __init__(self, api: Api, identifier: int) -> None:
        self._api = api
        self._id = identifier
        self._count = 0
        self._is_removed = False

    @property
    def count(self) -> int:
        """How many requests it has hit."""
        if not self._is_removed:
            counts = {each["id"]: each["count"] for each in self._api.get("")["injections"]}
            self._count = counts.get(self._id, self._count)
        return self._count

    def remove(self) -> None:
        """Also sends the responses that it is holding back. It may be called twice."""
        if self._is_removed:
            return
        try:
            self._count = self._api.delete(f"/injections/{self._id}")["count"]
        except OdradekError as error:
            # Another process may have reset the cluster.
            if error.code != "ERR_INJECTION_NOT_FOUND":
                raise
        self._is_removed = True

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()
