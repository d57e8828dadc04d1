"""The API of vulcand, and vctl."""
from differences.row import Difference

DIFFERENCES = {
    "vulcand API": [
        Difference("An empty list is always `[]`. With v3 keys, the original has `null` for some kinds.", ["GET *"], ["body.*: [] instead of null"]),
        Difference("The message for an invalid expression or duration names the place or the field. The status is the original's.",
                   ["POST *'Route': 'x'*", "POST *'FailoverPredicate': 'x'*", "POST *'Scope': 'x'*", "POST *'Read': '5'*"], ["body.message: *"]),
        Difference("The refusal to delete a backend lists the ids of the frontends that use it. The original prints all their fields.",
                   ["DELETE backends/b1 *"], ["body.message: *"]),
    ],
    "vctl": [],
}
