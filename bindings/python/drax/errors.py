"""One exception for each error code of drax.h."""

from typing import ClassVar


class Error(Exception):
    """The base of all Drax errors. The message comes from the node, if the node sent one."""

    code: ClassVar[int] = 0

    @staticmethod
    def of(code: int, detail: str) -> "Error":
        """The exception for a code of drax.h."""
        kind = next((kind for kind in Error.__subclasses__() if kind.code == code), Error)
        return kind(detail)


class NoMemory(Error, MemoryError):
    """libdrax ran out of memory."""

    code = -1


class Usage(Error, ValueError):
    """An argument or a call is invalid."""

    code = -2


class Protocol(Error):
    """The response is not in the Drax protocol."""

    code = -3


class Full(Error):
    """The client has too many pending lock requests."""

    code = -4


class Closed(Error):
    """The client is closed. A write that was in flight may still be applied."""

    code = -5


class System(Error):
    """The process is out of sockets, file descriptors or threads."""

    code = -6


class InUse(Error):
    """A port or a data directory is already in use."""

    code = -7


class Storage(Error):
    """The disk failed, or its data is damaged."""

    code = -8


class Interrupted(Error):
    """The program ended the wait."""

    code = -9


class KeyNotFound(Error, LookupError):
    """There is no such key. The message names it, or for a transaction the keys that it needs."""

    code = -101


class KeyExists(Error):
    """The key that was to be created already exists."""

    code = -102


class KeyModified(Error):
    """The key no longer has the index that was expected."""

    code = -103


class PreviousNotSpecified(Error):
    """A conditional deletion names no index."""

    code = -104


class CannotLock(Error):
    """Another client holds the lock."""

    code = -105


class LockLost(Error):
    """The lock was lost, and another client may hold it."""

    code = -106


class LeaseNotFound(Error):
    """The lease has expired, or was revoked."""

    code = -107


class Compacted(Error):
    """The changes that a watch needs are no longer kept."""

    code = -108


class InvalidArgument(Error, ValueError):
    """The node refuses an argument."""

    code = -109


class UnknownMethod(Error):
    """The node runs a release that does not have this method."""

    code = -110


class TooLarge(Error):
    """The request exceeds a limit of the node."""

    code = -111


class PermissionDenied(Error):
    """Authentication failed, or the user lacks the permission."""

    code = -112


class Unavailable(Error, ConnectionError):
    """No node could serve in time. A write was not applied, and never will be."""

    code = -113


class Timeout(Error, TimeoutError):
    """No answer in time. A write may still be applied."""

    code = -114
