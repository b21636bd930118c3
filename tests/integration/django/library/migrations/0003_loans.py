"""Changes the key and other columns of the books, and adds loans, indexes and constraints."""

from django.conf import settings
from django.db import migrations, models
from django.db.models import F, Q
from django.db.models.functions import Lower, Now

ID = models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")


class Migration(migrations.Migration):
    dependencies = [("library", "0002_authors"), migrations.swappable_dependency(settings.AUTH_USER_MODEL)]
    operations = [
        migrations.AlterField("Book", "id", ID.clone()),
        migrations.RenameField("Book", "name", "title"),
        migrations.AlterField("Book", "title", models.CharField(max_length=200)),
        migrations.AlterField("Book", "price", models.DecimalField(max_digits=7, decimal_places=2)),
        migrations.AddField("Book", "copies", models.PositiveIntegerField(default=1)),
        migrations.AddField("Book", "details", models.JSONField(default=dict, blank=True)),
        migrations.AddIndex("Book", models.Index(F("published").desc(), "title", name="newest_books")),
        migrations.AddConstraint(
            "Book", models.UniqueConstraint(Lower("title"), "author", name="one_title_per_author")
        ),
        migrations.AddConstraint(
            "Book", models.CheckConstraint(condition=Q(price__gte=0), name="price_is_not_negative")
        ),
        migrations.CreateModel(
            "Loan",
            [
                ("id", ID.clone()),
                ("book", models.ForeignKey("library.book", models.PROTECT)),
                ("reader", models.ForeignKey(settings.AUTH_USER_MODEL, models.CASCADE)),
                ("taken", models.DateTimeField(db_default=Now())),
                ("returned", models.DateTimeField(null=True)),
            ],
        ),
        migrations.AddConstraint(
            "Loan", models.UniqueConstraint(fields=["book", "reader"], condition=Q(returned=None), name="one_open_loan")
        ),
    ]
