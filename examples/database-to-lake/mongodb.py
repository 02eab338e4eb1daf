"""Turns the URL of a MongoDB database into the variables of the YAML file."""

import os
import re
from collections import Counter
from typing import Any
from urllib.parse import quote, urlsplit

from pymongo import MongoClient

NAME = r"\w[\w-]*(?:\.\w[\w-]*)+"
"""What both a topic and an Iceberg table can be called."""


class Mongodb:
    kind = "mongodb"

    def __init__(self, address: str) -> None:
        url = urlsplit(address)
        self.name = url.path.strip("/")
        if not self.name:
            raise ValueError("name the database, as in mongodb://user@host/shop")
        if url.username and not url.password:
            if not (password := os.environ.get("DATABASE_PASSWORD")):
                raise ValueError("give a password, in the URL or in DATABASE_PASSWORD")
            address = address.replace("@", f":{quote(password, safe='')}@", 1)
        self.address = address
        self.left_out: list[str] = []

    def tables(self, pattern: str) -> list[str]:
        """Those that match and can be mirrored, as database.collection."""
        client: MongoClient[Any]
        with MongoClient(self.address) as client:
            found = client[self.name].list_collection_names(filter={"type": "collection"})
        names = [f"{self.name}.{each}" for each in found if not each.startswith("system.")]
        chosen, spellings = [], Counter(map(str.lower, names))
        for name in sorted(filter(re.compile(pattern).fullmatch, names)):
            if re.fullmatch(NAME, name, re.ASCII) and spellings[name.lower()] == 1:
                chosen.append(name)
            else:
                print(f"{name} is left out: its name must be unique in lower case, and of letters, digits, - and _")
                self.left_out.append(name)
        if not chosen:
            raise ValueError("the database has no collection to mirror")
        return chosen

    def variables(self, pattern: str) -> dict[str, str]:
        """Collections that are created later match too."""
        left_out = "|".join(re.sub(r"\W", ".", name) for name in self.left_out)
        tables = rf"(?!(?:{left_out})$)(?={NAME}$)(?:{pattern})"
        return {"DATABASE_URL": self.address, "DATABASE_NAME": self.name, "TABLES": tables}
