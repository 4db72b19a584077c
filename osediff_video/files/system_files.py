"""Recognise what file managers, file servers and synchronisation programs leave in folders."""

import fnmatch
import re

LITTER = (
    # macOS, and Netatalk on its behalf
    ".ds_store", "._*", ".localized", "icon\r", ".appledouble", ".appledesktop", ".appledb", ".apdisk", "__macosx",
    ":2eds_store",
    # Windows, also its alternate data streams as other systems show them
    "thumbs.db", "thumbs.db:*", "ehthumbs*.db", "desktop.ini", "*:zone.identifier",
    # Linux desktops and photo viewers
    ".directory", ".hidden", ".thumbnails", ".sh_thumbnails", ".comments", ".picasa.ini",
    ".bridgesort", ".bridgecache*",
    # Synology, QNAP and Western Digital
    "@eadir", "*@synoeastream", "*@synoresource", ".@__*", "@__thumb", ".@upload_cache", ".streams", ".wdmc",
    # files that were removed while they were open, on NFS, SMB and FUSE
    ".nfs????*", ".smbdelete*", ".__smb*", ".fuse_hidden*", "cifs" + 4 * "[0-9a-f]",
    # synchronisation
    ".stfolder", ".syncthing.*", "~syncthing~*", ".dropbox", ".dropbox.attr", ".sync_*.db*", ".nomedia",
)  # fmt: skip
"""Patterns of names, in lower case."""

ANY_LITTER = re.compile("|".join(map(fnmatch.translate, LITTER)))


def is_litter(name: str) -> bool:
    """Return whether a file or folder of this name was left by the system rather than by the user."""
    return ANY_LITTER.match(name.lower()) is not None
