"""Stores a number with a majority, and prints the sum of all. The driver finds the members by an SRV record."""

import sys

import pymongo

local = pymongo.MongoClient("localhost", directConnection=True)
if sys.argv[1] == "initiate":
    members = [{"_id": it, "host": f"mongodb-{it}.mongodb.default.svc.cluster.local"} for it in range(3)]
    local.admin.command("replSetInitiate", {"_id": "notes", "members": members})
else:
    notes = pymongo.MongoClient("mongodb+srv://mongodb.default.svc.cluster.local/?tls=false&w=majority").shop.notes
    notes.replace_one({"_id": int(sys.argv[1])}, {}, upsert=True)
    print(sum(it["_id"] for it in notes.find()))
