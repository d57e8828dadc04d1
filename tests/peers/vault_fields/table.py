"""What a table says about an engine. The names and types of the fields come from the original's OpenAPI document.

In paths, bodies and samples, $name is a name that is new for each case, $address is the server's own URL, and any other $word is
what Engine.setup or Resource.setup returned for that server.
"""
import dataclasses
from typing import Callable, Optional


@dataclasses.dataclass
class Resource:
    """A writable path. Each case starts from nothing: with a new $name if the path or the body has one, and else in a new mount."""
    path: str  # Below the mount, as the original's document has it: "role/{role_name}". Each parameter becomes $name.
    body: dict = dataclasses.field(default_factory=dict)  # The least that the original accepts.
    samples: dict = dataclasses.field(default_factory=dict)  # Valid values by field, where the sample of its type will not do.
    also: dict = dataclasses.field(default_factory=dict)  # Lists of further values by field, which are sent as they are.
    needs: dict = dataclasses.field(default_factory=dict)  # By field, what else the body needs with it. None removes a field.
    skip: tuple = ()  # Fields that are not sent. A comment in the table says why.
    write: str = ""  # The path to write to, if it is not `path` with $name.
    read: Optional[str] = ""  # The path to read back, if it is another; $data_x is the field x of the write's data. None: no read.
    varies: tuple = ()  # Fields, at any depth, of which only the type is compared.
    setup: Optional[Callable] = None  # setup(client, name) runs before each case, and may return words.
    new_mount: bool = False  # Each case gets a new mount, although it has a $name.
    same_mount: bool = False  # All cases share one mount, although there is no $name.


@dataclasses.dataclass
class Engine:
    """The comparison is named "vault fields of NAME" in differences/."""
    name: str
    mount: str  # Such as "kv2" or "auth/userpass".
    enable: Optional[dict]  # The body that mounts it. None: it is always there, and a case starts with a DELETE of its path.
    resources: list
    setup: Optional[Callable] = None  # setup(client) runs in each new mount, and may return words.
    actions: tuple = ()  # Patterns of writable paths with parameters that are no Resource, since they store nothing to read back.
    describe: Callable = lambda body: body  # Rewrites a response before it is compared, such as certificates into their contents.
