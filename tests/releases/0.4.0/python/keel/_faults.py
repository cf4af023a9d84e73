"""Tells the faults of one computer from those of a command."""
import errno

# Not EINVAL or EOVERFLOW, which a client's argument can cause, as in datetime.fromtimestamp.
_LOCAL = frozenset({errno.ENOMEM, errno.EIO, errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EMFILE, errno.ENFILE,
                    errno.ENOENT, errno.EACCES, errno.EPERM, errno.EAGAIN, errno.EBADF, errno.EPIPE, errno.ETIMEDOUT,
                    errno.ECONNREFUSED, errno.ECONNRESET, errno.ENETUNREACH, errno.EHOSTUNREACH})


def is_local_fault(raised: BaseException) -> bool:
    """Whether other replicas may have run the same command without it. Then going on would make them differ."""
    return isinstance(raised, (MemoryError, ImportError, SystemError)) or (
        isinstance(raised, OSError) and isinstance(raised.errno, int) and raised.errno in _LOCAL)
