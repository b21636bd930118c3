"""Creates the books, which still contain the names of their authors."""

from django.db import migrations, models


class Migration(migrations.Migration):
    operations = [
        migrations.CreateModel("Tag", [("name", models.SlugField(primary_key=True, serialize=False))]),
        migrations.CreateModel(
            "Book",
            [
                ("id", models.AutoField(primary_key=True)),
                ("name", models.CharField(max_length=50)),
                ("writer", models.CharField(max_length=100, default="")),
                ("price", models.IntegerField()),
                ("published", models.DateField()),
                ("tags", models.ManyToManyField("library.tag", blank=True)),
            ],
        ),
    ]
