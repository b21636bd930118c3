"""Adds, finds, filters and deletes texts in LangChain's vector stores.

The arguments are the URL of a database of PostgreSQL, and optionally `HOST:PORT` of a server of CQL."""

import sys

from cassandra.cluster import Cluster
from langchain_community.vectorstores import Cassandra
from langchain_core.embeddings import DeterministicFakeEmbedding
from langchain_postgres import PGEngine, PGVector, PGVectorStore
from langchain_postgres.v2.indexes import HNSWIndex

SIZE = 8
EMBEDDING = DeterministicFakeEmbedding(size=SIZE)
TEXTS = ["apple", "pear", "leek", "bean"]
IDS = [f"00000000-0000-0000-0000-00000000000{number}" for number in range(len(TEXTS))]


def check(store):
    def nearest(text, count, **options):
        return [found.page_content for found in store.similarity_search(text, k=count, **options)]

    store.add_texts(TEXTS, [{"kind": kind} for kind in ["fruit", "fruit", "vegetable", "vegetable"]], ids=IDS)
    assert [nearest(text, 1) for text in TEXTS] == [[text] for text in TEXTS]
    assert sorted(nearest("apple", 4, filter={"kind": "vegetable"})) == ["bean", "leek"]
    assert store.max_marginal_relevance_search("pear", k=2)[0].page_content == "pear"
    store.delete(IDS[:1])
    assert sorted(nearest("apple", 4)) == sorted(TEXTS[1:])
    print(type(store).__name__, "works")


check(PGVector(EMBEDDING, connection=sys.argv[1]))
engine = PGEngine.from_connection_string(sys.argv[1])
engine.init_vectorstore_table("texts", SIZE)
indexed = PGVectorStore.create_sync(engine, EMBEDDING, "texts")
indexed.apply_vector_index(HNSWIndex())
check(indexed)
for host, port in (address.split(":") for address in sys.argv[2:]):
    with Cluster([host], int(port)) as cluster:
        session = cluster.connect()
        session.execute("CREATE KEYSPACE chain WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        check(Cassandra(EMBEDDING, session, "chain", "texts"))
