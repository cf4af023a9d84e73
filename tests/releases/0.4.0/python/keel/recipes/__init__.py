"""Ready-made replicated objects: maps, locks, elections, work queues and counters. docs/guide/recipes.md

You get them from a replica or a client, as in `with cluster.lock("report") as token:`. All calls are linearizable. One
that changes something is repeated until its timeout, and takes effect at most once.
"""
from ._counter import Counter
from ._lock import Election, Holder, Lock, Token
from ._map import Change, Item, Map, Watch
from ._queue import Job, Queue, QueueSize

__all__ = ["Change", "Counter", "Election", "Holder", "Item", "Job", "Lock", "Map", "Queue", "QueueSize", "Token",
           "Watch"]
