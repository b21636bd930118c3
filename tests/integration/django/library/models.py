"""Defines the tables of the library. `makemigrations --check` compares them with the migrations."""

from django.conf import settings
from django.db import models
from django.db.models import F, Q
from django.db.models.functions import Lower, Now


class Author(models.Model):
    name = models.CharField(max_length=100, unique=True)


class Tag(models.Model):
    name = models.SlugField(primary_key=True)


class Book(models.Model):
    author = models.ForeignKey(Author, models.CASCADE, related_name="books")
    title = models.CharField(max_length=200)
    price = models.DecimalField(max_digits=7, decimal_places=2)
    published = models.DateField()
    copies = models.PositiveIntegerField(default=1)
    details = models.JSONField(default=dict, blank=True)
    tags = models.ManyToManyField(Tag, blank=True)

    class Meta:
        indexes = [models.Index(F("published").desc(), "title", name="newest_books")]
        constraints = [
            models.UniqueConstraint(Lower("title"), "author", name="one_title_per_author"),
            models.CheckConstraint(condition=Q(price__gte=0), name="price_is_not_negative"),
        ]


class Loan(models.Model):
    book = models.ForeignKey(Book, models.PROTECT)
    reader = models.ForeignKey(settings.AUTH_USER_MODEL, models.CASCADE)
    taken = models.DateTimeField(db_default=Now())
    returned = models.DateTimeField(null=True)

    class Meta:
        constraints = [
            models.UniqueConstraint(fields=["book", "reader"], condition=Q(returned=None), name="one_open_loan")
        ]
