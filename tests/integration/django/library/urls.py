"""Serves Django's administration for the books."""

from django.contrib import admin
from django.urls import path

from .models import Book

admin.site.register(
    Book, list_display=["title", "author"], search_fields=["title", "author__name"], date_hierarchy="published"
)
urlpatterns = [path("admin/", admin.site.urls)]
