"""Tell whether a file was touched."""


def read_status(path):
    """Return all of a file's status but the time of its last access, which reading changes."""
    status = path.stat()
    return *status[:7], status.st_mtime_ns, status.st_ctime_ns
