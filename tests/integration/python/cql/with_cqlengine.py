"""Models of cqlengine, the driver's object mapper: collections, counters, user-defined types, static columns,
conditional writes and batches. A changed model changes its table."""

import os
import warnings

from cassandra.cqlengine import columns
from cassandra.cqlengine.connection import register_connection
from cassandra.cqlengine.management import sync_table
from cassandra.cqlengine.models import Model
from cassandra.cqlengine.query import BatchQuery, BatchType, LWTException
from cassandra.cqlengine.usertype import UserType

from helpers.common import cluster, expect, keyspace, refused, say

os.environ["CQLENG_ALLOW_SCHEMA_MANAGEMENT"] = "yes"
# cqlengine warns if a table differs from its model.
warnings.simplefilter("error", UserWarning)


class Address(UserType):
    street = columns.Text()
    zip = columns.Integer()


class Visit(Model):
    __keyspace__ = "engine"
    __table_name__ = "visits"
    user = columns.Text(primary_key=True)
    day = columns.Integer(primary_key=True, clustering_order="DESC")
    plan = columns.Text(static=True)
    tags = columns.Set(columns.Text)
    pages = columns.List(columns.Integer)
    seconds = columns.Map(columns.Text, columns.Integer)
    place = columns.UserDefinedType(Address)


class LongAddress(UserType):
    __type_name__ = "address"
    street = columns.Text()
    zip = columns.Integer()
    country = columns.Text()


class LongVisit(Visit):
    """The same table, with a new column and a new field."""

    __table_name__ = "visits"
    place = columns.UserDefinedType(LongAddress)
    device = columns.Text()


class Hits(Model):
    __keyspace__ = "engine"
    page = columns.Text(primary_key=True)
    n = columns.Counter()


with cluster() as c:
    session = c.connect()
    keyspace(session, "engine")
    register_connection("test", session=session, default=True)
    for model in (Visit, Hits, Visit):
        sync_table(model)

    # Collections, a user-defined type and a static column.
    high = Address(street="High", zip=5)
    Visit.create(user="ada", day=1, plan="free", tags={"a"}, pages=[1, 2], seconds={"x": 1}, place=high)
    visit = Visit.get(user="ada", day=1)
    expect(
        dict(visit),
        {"user": "ada", "day": 1, "plan": "free", "tags": {"a"}, "pages": [1, 2], "seconds": {"x": 1}, "place": high},
    )
    visit.tags.add("b")
    visit.pages.append(3)
    visit.seconds["y"] = 2
    visit.save()
    this = Visit.objects(user="ada", day=1)
    this.update(tags__remove={"a"}, pages__prepend=[0], seconds__remove={"x"})
    this.update(tags__add={"c"}, pages__append=[4], seconds__update={"z": 3})
    visit = Visit.get(user="ada", day=1)
    expect((visit.tags, visit.pages, visit.seconds), ({"b", "c"}, [0, 1, 2, 3, 4], {"y": 2, "z": 3}))
    expect([found.day for found in Visit.filter(tags__contains="c").allow_filtering()], [1])
    Visit.create(user="ada", day=2)
    visit.plan = "paid"
    visit.save()
    expect([(found.day, found.plan) for found in Visit.filter(user="ada")], [(2, "paid"), (1, "paid")])

    # Counters.
    Hits.objects(page="home").update(n=5)
    Hits.objects(page="home").update(n=-2)
    Hits.get(page="home").update(n=10)
    expect(Hits.get(page="home").n, 10)

    # Batches.
    with BatchQuery() as batch:
        Visit.batch(batch).create(user="bob", day=1, tags={"x"})
        Visit.objects(user="bob", day=2).batch(batch).update(pages__append=[7])
    bob = [(found.day, found.tags, found.pages) for found in Visit.filter(user="bob")]
    expect(bob, [(2, set(), [7]), (1, {"x"}, [])])
    with BatchQuery(batch_type=BatchType.Counter) as batch:
        for page in ("home", "news"):
            Hits.objects(page=page).batch(batch).update(n=1)
    expect({hits.page: hits.n for hits in Hits.all()}, {"home": 11, "news": 1})

    # A changed model.
    sync_table(LongVisit)
    sync_table(LongVisit)
    expect(LongVisit.get(user="ada", day=1).place, LongAddress(street="High", zip=5))
    low = LongAddress(street="Low", zip=6, country="NL")
    LongVisit.create(user="cy", day=1, place=low, device="phone")
    found = LongVisit.get(user="cy", day=1)
    expect((found.place, found.device, found.seconds), (low, "phone", {}))

    # Conditional writes.
    LongVisit.if_not_exists().create(user="dan", day=1, device="phone")
    error = refused(lambda: LongVisit.if_not_exists().create(user="dan", day=1, device="desk"), LWTException)
    expect((error.existing["[applied]"], error.existing["device"]), (False, "phone"))
    dan = LongVisit.objects(user="dan", day=1)
    refused(lambda: dan.iff(device="desk").update(tags={"x"}), LWTException)
    dan.iff(device="phone").update(tags={"x"})
    expect(LongVisit.get(user="dan", day=1).tags, {"x"})
    say("done")
