"""A gRPC client that logs in, and the errors that concern logins."""

from typing import Any
from unittest import TestCase

from etcd_harness import EtcdNode, EtcdUser
from grpc_client import TIMEOUT_S, GrpcClient, Stream

DENIED = "PERMISSION_DENIED etcdserver: permission denied"
NO_LOGIN = "INVALID_ARGUMENT etcdserver: user name is empty"
INVALID_TOKEN = "UNAUTHENTICATED etcdserver: invalid auth token"
WRONG_PASSWORD = "INVALID_ARGUMENT etcdserver: authentication failed, invalid user ID or password"
LOG_IN_AGAIN = "UNAVAILABLE drax: the cluster's authentication has changed; log in again"


def cancel_reason(error: str) -> str:
    """How etcd reports one of the errors above in the response to a watch."""
    code, text = error.split(" ", 1)
    return f"rpc error: code = {code.title().replace('_', '')} desc = {text}"


class UserClient(GrpcClient):
    """Sends `token` with every call, and presents the certificate of `cert_of`."""

    def __init__(self, test: TestCase, node: EtcdNode, token: str | None = None,
                 cert_of: EtcdUser | None = None) -> None:
        super().__init__(test, node, cert_of)
        self.metadata = [("token", token)] if token else []

    def start(self, method: str, metadata: Any = None, **fields: Any) -> Any:
        return super().start(method, self.metadata + (metadata or []), **fields)

    def stream(self, method: str = "Watch", metadata: Any = None,
               timeout_s: int = TIMEOUT_S) -> Stream:
        return super().stream(method, self.metadata + (metadata or []), timeout_s)

    def first_response(self, method: str, **fields: Any) -> tuple[Stream, Any]:
        """Opens a stream with one request."""
        stream = self.stream(method)
        stream.send(**fields)
        if method in ("Observe", "RangeStream", "Snapshot"):
            stream.end_requests()
        return stream, stream.next()
