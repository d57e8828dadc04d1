"""What a disk may hold of a folder after a power failure, at every sync that a program makes.

What was synced is there: a file's content, a folder's names. Of the rest anything may be; we take what is likely to hurt: for each
folder its names as they are now or as they were synced, over contents as they were synced; and everything, as after kill -9.

    with Power(folder) as power:
        subprocess.run(..., env=power.env)
    for image in power.images: image.lay_down(elsewhere)
"""
import os
import pathlib
import socket
import threading

BLOCK = 1 << 16
ZEROS = bytes(BLOCK)


class Content:
    """A file's size and those of its blocks that are not zeros."""

    def __init__(self, path=None):
        self.size, blocks = 0, {}
        if path:
            with open(path, "rb") as f:
                while part := f.read(BLOCK):
                    if part != ZEROS[:len(part)]:
                        blocks[self.size] = part
                    self.size += len(part)
        self.blocks = tuple(blocks.items())
        self.key = self.size, hash(self.blocks)

    def write(self, path):
        with open(path, "wb") as f:
            f.truncate(self.size)
            for at, part in self.blocks:
                f.seek(at)
                f.write(part)


class Image:
    """{path below the folder: Content, or None for a folder}. note: what was known when the power went."""

    def __init__(self, tree, note):
        self.tree, self.note = tree, note

    def lay_down(self, to):
        to.mkdir()
        for name, content in sorted(self.tree.items()):
            if content is None:
                (to / name).mkdir(mode=0o700)
            else:
                content.write(to / name)


class Power:
    def __init__(self, folder, library):
        self.folder, self.note, self.images = pathlib.Path(folder), None, []
        self._open = {}     # inode: a descriptor, so that no other file gets its number
        self._names = {}    # inode of a folder: {name: inode}, as synced
        self._content = {}  # inode of a file: Content, as synced
        self._seen, self._lock, self._over = set(), threading.Lock(), False
        self._path = self.folder.with_name(self.folder.name + ".syncs")
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.env = {**os.environ, "LD_PRELOAD": str(library), "SYNCS_SOCKET": str(self._path),
                    "ASAN_OPTIONS": "verify_asan_link_order=0"}

    def __enter__(self):
        self._socket.bind(str(self._path))
        self._socket.listen(16)
        for ino, names in self._walk(self.folder).items():
            self._names[ino] = names  # what was there before is taken for synced
        self._content = {self._inode(p): Content(p) for p in self.folder.rglob("*") if p.is_file()}
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *exc):
        with self._lock:
            self._cut()
            self._over = True  # word from a program that was killed may still come
        self._socket.close()
        for fd in self._open.values():
            os.close(fd)

    # ---- the program tells ----------------------------------------------------------------------------

    def _accept(self):
        while True:
            try:
                s, _ = self._socket.accept()
            except OSError:
                return
            threading.Thread(target=self._answer, args=(s,), daemon=True).start()

    def _answer(self, s):
        try:
            self._sync(s)
        except ConnectionError:
            pass  # the program was killed

    def _sync(self, s):
        with s:
            path = pathlib.Path(os.fsdecode(s.recv(4096)))
            with self._lock:
                if self._over:
                    return
                self._cut()
                inside = path.exists() and (path == self.folder or self.folder in path.parents)
                if inside:
                    ino = self._inode(path)
                    now = self._listing(path) if path.is_dir() else Content(path)
            s.send(b".")
            if s.recv(1) == b"y" and inside:
                with self._lock:
                    (self._names if isinstance(now, dict) else self._content)[ino] = now
                    self._cut()
            s.send(b".")

    # ---- what is there now -----------------------------------------------------------------------------

    def _inode(self, path):
        ino = path.stat().st_ino
        if ino not in self._open:
            self._open[ino] = os.open(path, os.O_RDONLY)
        return ino

    def _listing(self, folder):
        return {p.name: self._inode(p) for p in folder.iterdir()}

    def _walk(self, folder):
        """{inode of each folder from here down: its names}"""
        found = {self._inode(folder): self._listing(folder)}
        for p in folder.iterdir():
            if p.is_dir():
                found.update(self._walk(p))
        return found

    # ---- the power goes ---------------------------------------------------------------------------------

    def cut(self):
        with self._lock:
            self._cut()

    def _cut(self):
        if self._over:
            return
        try:
            live = self._walk(self.folder)
            killed = {str(p.relative_to(self.folder)): None if p.is_dir() else Content(p)
                      for p in self.folder.rglob("*")}
        except FileNotFoundError:
            return  # another thread of the program has just changed a name: the next sync looks again
        self._add(killed)
        folders = set(live)
        for current in (set(), folders, *({d} for d in folders), *(folders - {d} for d in folders)):
            tree = {}
            self._fill(tree, "", self.folder.stat().st_ino, live, current)
            self._add(tree)

    def _fill(self, tree, prefix, folder, live, current):
        names = live.get(folder, {}) if folder in current else self._names.get(folder, {})
        for name, ino in names.items():
            is_folder = os.path.isdir(f"/proc/self/fd/{self._open[ino]}")
            tree[prefix + name] = None if is_folder else self._content.get(ino, Content())
            if is_folder:
                self._fill(tree, f"{prefix}{name}/", ino, live, current)

    def _add(self, tree):
        key = frozenset((name, content and content.key) for name, content in tree.items()), self.note
        if key not in self._seen:
            self._seen.add(key)
            self.images.append(Image(tree, self.note))
