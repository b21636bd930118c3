"""Tests queries, transactions and the administration. The fixture has books before their authors."""

from datetime import datetime, timezone
from decimal import Decimal

from django.contrib.admin.models import LogEntry
from django.contrib.auth.models import User
from django.db import IntegrityError, transaction
from django.db.models import Avg, Count, Exists, F, OuterRef, Window
from django.db.models.functions import Rank, TruncDate
from django.test import TestCase, TransactionTestCase

from .models import Author, Book, Loan


def titles(books):
    return sorted(books.values_list("title", flat=True))


class Queries(TestCase):
    fixtures = ["books"]

    @classmethod
    def setUpTestData(cls):
        cls.reader = User.objects.create_superuser("ann")

    def test_lookups(self):
        self.assertEqual(
            titles(Book.objects.filter(author__name__istartswith="émile", tags="crime")), ["Thérèse Raquin"]
        )
        self.assertEqual(titles(Book.objects.filter(details__pages__gt=300, published__year=1815)), ["Emma"])
        self.assertEqual(titles(Book.objects.exclude(details__has_key="pages")), ["Thérèse Raquin"])

    def test_aggregates_and_windows(self):
        authors = Author.objects.annotate(count=Count("books"), price=Avg("books__price")).filter(count__gt=1)
        self.assertEqual(list(authors.values_list("name", "price")), [("Jane Austen", Decimal("8.25"))])
        ranked = Book.objects.annotate(rank=Window(Rank(), partition_by="author", order_by="-price"))
        self.assertEqual(titles(ranked.filter(rank=1)), ["Emma", "Thérèse Raquin"])

    def test_cursor_and_prefetch(self):
        books = Book.objects.select_related("author").prefetch_related("tags").order_by("id").iterator(chunk_size=2)
        self.assertEqual([(book.author.id, len(book.tags.all())) for book in books], [(1, 1), (1, 1), (2, 2)])

    def test_loans(self):
        Loan.objects.create(book_id=1, reader=self.reader, taken=datetime(2024, 6, 30, 23, tzinfo=timezone.utc))
        self.assertEqual(str(Loan.objects.values_list(TruncDate("taken"), flat=True).get()), "2024-07-01")
        self.assertEqual(titles(Book.objects.filter(Exists(Loan.objects.filter(book=OuterRef("id"))))), ["Emma"])
        with self.assertRaisesMessage(IntegrityError, "one_open_loan"), transaction.atomic():
            Loan.objects.create(book_id=1, reader=self.reader)
        Loan.objects.update(returned=F("taken"))
        self.assertGreater(Loan.objects.create(book_id=1, reader=self.reader).taken.year, 2024)

    def test_changes_of_many_rows(self):
        authors = [Author(name="Jane Austen"), Author(name="Mary Shelley")]
        Author.objects.bulk_create(authors, update_conflicts=True, unique_fields=["name"], update_fields=["name"])
        self.assertEqual((authors[0].id, Author.objects.count()), (1, 3))
        self.assertEqual(Book.objects.bulk_update([Book(id=1, copies=5), Book(id=2, copies=6)], ["copies"]), 2)
        self.assertEqual(authors[0].delete()[0], 5)

    def test_administration(self):
        self.client.force_login(self.reader)
        self.assertContains(self.client.get("/admin/library/book/?q=austen"), "2 results")
        book = {"author": 2, "title": "Nana", "price": 8, "published": "1880-02-15", "copies": 1, "details": '{"a": 1}'}
        self.assertRedirects(self.client.post("/admin/library/book/add/", book), "/admin/library/book/")
        self.assertEqual(LogEntry.objects.get().get_edited_object().title, "Nana")
        self.assertContains(
            self.client.post("/admin/library/book/add/", {**book, "title": "NANA"}), "one_title_per_author"
        )


class Transactions(TransactionTestCase):
    fixtures = ["books"]
    reset_sequences = True

    def test_foreign_keys_are_checked_at_the_commit(self):
        with self.assertRaisesMessage(IntegrityError, "foreign key"), transaction.atomic():
            updated = Book.objects.update(author_id=9)
        self.assertEqual((updated, Book.objects.filter(author_id=9).count()), (3, 0))

    def test_a_savepoint_keeps_earlier_changes(self):
        with transaction.atomic():
            book = Book.objects.select_for_update(of=["self"]).select_related("author").get(title="Emma")
            book.copies = F("copies") - 1
            book.save()
            with self.assertRaisesMessage(IntegrityError, "copies_check"), transaction.atomic():
                Book.objects.update(copies=F("copies") - 2)
        self.assertEqual(Book.objects.get(title="Emma").copies, 1)
