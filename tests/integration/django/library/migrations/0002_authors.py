"""Moves the authors into a table of their own."""

from django.db import migrations, models

ID = models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")


def create_authors(apps, _):
    for book in apps.get_model("library", "Book").objects.all():
        book.author, _ = apps.get_model("library", "Author").objects.get_or_create(name=book.writer)
        book.save()


def copy_names(apps, _):
    author = apps.get_model("library", "Author").objects.filter(id=models.OuterRef("author"))
    apps.get_model("library", "Book").objects.update(writer=models.Subquery(author.values("name")))


class Migration(migrations.Migration):
    dependencies = [("library", "0001_initial")]
    # PostgreSQL alters no table while checks of its foreign keys are pending, so each operation commits by itself.
    atomic = False
    operations = [
        migrations.CreateModel("Author", [("id", ID), ("name", models.CharField(max_length=100, unique=True))]),
        migrations.AddField("Book", "author", models.ForeignKey("library.author", models.CASCADE, null=True)),
        migrations.RunPython(create_authors, copy_names, atomic=True),
        migrations.AlterField(
            "Book", "author", models.ForeignKey("library.author", models.CASCADE, related_name="books")
        ),
        migrations.RemoveField("Book", "writer"),
    ]
