class OdradekError(Exception):
    """An expected failure. `code` is one of Odradek's error codes, or the name of a Kafka error."""

    def __init__(self, code: str, message: str) -> None:
        # Both are arguments, so that the error survives pickling between processes.
        super().__init__(code, message)
        self.code = code
        self.message = message

    def __str__(self) -> str:
        return self.message
