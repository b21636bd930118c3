"""Takes one project of `tests/applications/sql-frameworks` from an empty database to its tests or its job.

The arguments are the name of the program, the path of its installation, and an empty folder. The database has the name
of the program, and is dropped first if it exists."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import urllib.request
from pathlib import Path

from helpers.checks import expect, expect_in, free_port, output_of, refused, soon
from helpers.postgresql_checks import HOST, PORT, connect, fails, rows, value

NAME, INSTALLED, FOLDER = sys.argv[1:]
DATABASE = NAME.replace("-", "_")
URL = f"postgresql://postgres@{HOST}:{PORT}/{DATABASE}"
PROJECTS = Path(__file__).resolve().parents[3] / "applications/sql-frameworks"
TABLES = "SELECT table_name FROM information_schema.tables WHERE table_schema = 'public'"


def copy_project(name):
    """Copies a project into the working directory, because the programs write beside their sources."""
    shutil.copytree(PROJECTS / name, ".", dirs_exist_ok=True)


def script(name):
    """Returns the path of a command in the installed Python environment."""
    return Path(INSTALLED).with_name(name)


@contextlib.contextmanager
def running(log, *command):
    with open(log, "w") as output, subprocess.Popen(command, stdout=output, stderr=output) as process:
        try:
            yield
        finally:
            process.terminate()


def download(url):
    """Returns the text at `url`, or `None` while its server is not ready."""
    with contextlib.suppress(OSError), urllib.request.urlopen(url) as response:
        return response.read().decode()
    return None


def rails(db):
    def run(*arguments):
        return output_of("ruby", "bin/rails", *arguments)

    copy_project("rails")
    run("db:create", "db:migrate")
    schema = Path("db/schema.rb").read_text()
    expect_in(
        schema,
        'create_table "tags", id: :uuid, default: -> { "gen_random_uuid()" }',
        't.string "title", limit: 40, default: "untitled", null: false',
        't.decimal "score", precision: 5, scale: 1, default: "-1.0"',
        't.string "roles", default: ["reader"], array: true',
        'order: { created_at: :desc }, where: "(state = 1)"',
        't.index "lower((email)::text)", name: "one_user_per_email", unique: true',
        'name: "lowest_score"',
        'comment: "Rails counts them"',
        'add_foreign_key "posts_tags", "posts", on_delete: :cascade',
    )
    run("db:fixtures:load")
    run("db:migrate:redo", "STEP=2")
    expect(rows(db, "SELECT title, score FROM posts ORDER BY title"), [("First", 5), ("Second", 2)])
    run("db:migrate", "VERSION=0")
    expect(sorted(rows(db, TABLES)), [("ar_internal_metadata",), ("schema_migrations",)])
    Path("db/schema.rb").write_text(schema)
    run("db:schema:load", "db:schema:dump")
    expect(Path("db/schema.rb").read_text(), schema, "the dump of the loaded schema")
    expect_in(run("test"), "6 runs", "0 failures, 0 errors, 0 skips")


def expect_migrated_accounts(db):
    expect(rows(db, "SELECT name, total::text FROM wealth ORDER BY name"), [("ann", "12.50"), ("bob", "2.00")])
    expect(value(db, "SELECT count(*) FROM pg_indexes WHERE indexname = 'holders_of_account'"), 1)


def add_failing_migration(name):
    Path(name).write_text("DELETE FROM holders; ALTER TABLE owners ADD age int NOT NULL;")


def flyway(db):
    def run(*commands):
        url = f"jdbc:postgresql://{HOST}:{PORT}/{DATABASE}"
        return output_of("java", "-cp", f"{INSTALLED}/*", PROJECTS / "flyway/Migrate.java", url, *commands)

    for file in PROJECTS.glob("migrations/*.up.sql"):
        shutil.copy(file, f"V{file.name}")
    expect_in(run("migrate"), "1 SUCCESS\n2 SUCCESS\n3 SUCCESS\n")
    add_failing_migration("V4_age.up.sql")
    refused(lambda: run("migrate"), AssertionError, "23502")
    expect_migrated_accounts(db)
    expect_in(run("repair", "clean"), "1 PENDING")
    expect(rows(db, TABLES), [])
    expect(value(db, "SELECT to_regtype('account_state')"), None)


def golang_migrate(db):
    def run(*arguments):
        return output_of(INSTALLED, "-path", ".", "-database", f"{URL}?sslmode=disable", *arguments)

    copy_project("migrations")
    run("up")
    run("down", "2")
    expect(rows(db, "SELECT cents FROM accounts ORDER BY id"), [(1050,), (200,)])
    add_failing_migration("4_age.up.sql")
    refused(lambda: run("up"), AssertionError, "contains null values")
    expect(rows(db, "SELECT version, dirty FROM schema_migrations"), [(4, True)])
    expect_migrated_accounts(db)
    run("force", "3")
    run("down", "-all")
    expect(rows(db, TABLES), [("schema_migrations",)])
    run("drop", "-f")
    expect(rows(db, TABLES), [])


def typeorm(_):
    os.environ["NODE_PATH"] = INSTALLED
    expect(output_of("node", PROJECTS / "node/typeorm_shop.js"), "done\n")


def sequelize(db):
    def run(command):
        return output_of("node", f"{INSTALLED}/.bin/sequelize", command)

    os.environ["NODE_PATH"] = INSTALLED
    copy_project("node")
    run("db:migrate")
    expect_in(output_of("node", "--test-reporter=tap", "sequelize_test.js"), "# pass 6")
    run("db:migrate:undo")
    expect(rows(db, "SELECT name, hours FROM tasks ORDER BY name"), [("Build", 1), ("Plan", 3)])
    run("db:migrate:undo:all")
    expect(rows(db, TABLES), [("SequelizeMeta",)])


def airflow(db):
    def run(*arguments):
        return output_of(script("airflow"), *arguments)

    def ended_runs():
        return rows(db, "SELECT state FROM dag_run WHERE end_date IS NOT NULL")

    port = free_port()
    settings = {
        "DATABASE__SQL_ALCHEMY_CONN": URL.replace("://", "+psycopg2://"),
        "CORE__DAGS_FOLDER": str(PROJECTS / "airflow"),
        "CORE__LOAD_EXAMPLES": "False",
        "CORE__PARALLELISM": "2",
        "API__HOST": "127.0.0.1",
        "API__PORT": str(port),
        "API__BASE_URL": f"http://127.0.0.1:{port}",
    }
    os.environ.update({f"AIRFLOW__{key}": text for key, text in settings.items()}, AIRFLOW_HOME=FOLDER)
    # In an empty database, Airflow creates the newest tables at once. Only the way back and forth runs its migrations.
    run("db", "migrate")
    # The way back to Airflow 2 requires its table of users, or the package that creates it.
    db.execute("CREATE TABLE ab_user (id int PRIMARY KEY)")
    run("db", "downgrade", "--to-version", "2.7.0", "--yes")
    run("db", "migrate")
    run("variables", "set", "factor", "7")
    run("dags", "reserialize")
    with running("api-server.log", script("airflow"), "api-server"):
        soon("the API server answers", lambda: download(f"http://127.0.0.1:{port}/api/v2/version"), 120)
        with running("scheduler.log", script("airflow"), "scheduler", "--skip-serve-logs"):
            soon("the run of the DAG ends", ended_runs, 180)
    expect(ended_runs(), [("success",)])
    expect(run("variables", "get", "total").splitlines()[-1], "21")
    run("db", "clean", "--clean-before-timestamp", "2100-01-01", "--tables", "xcom,log", "--skip-archive", "--yes")
    expect(rows(db, "SELECT key FROM xcom"), [])


def dbt(db):
    def run(*arguments):
        return output_of(script("dbt"), *arguments)

    copy_project("dbt")
    run("seed")
    run("run")
    with open("seeds/orders.csv", "a") as orders:
        orders.write("4,2,2024-02-01,300,true\n5,2,2024-03-01,50,true\n")
    # The second run replaces the view and the table, and adds to the incremental table.
    expect_in(run("build"), "PASS=9 WARN=0 ERROR=0")
    expect(rows(db, "SELECT name, total FROM shop.customer_totals ORDER BY name"), [("ann", 12.5), ("bob", 3.5)])
    expect(rows(db, "SELECT total FROM shop.daily_totals ORDER BY day"), [(10.5,), (5,), (0.5,)])
    run("docs", "generate")
    view = json.loads(Path("target/catalog.json").read_text())["nodes"]["model.shop.paid_orders"]
    expect((view["metadata"]["type"], view["columns"]["customer"]["comment"]), ("VIEW", "The buyer"))


def procrastinate(db):
    def job_counts():
        return rows(db, "SELECT status::text, attempts, count(*) FROM procrastinate_jobs GROUP BY 1, 2 ORDER BY 1, 2")

    command = [script("procrastinate"), "--app=jobs.app"]
    worker = [*command, "worker", "--concurrency=2"]
    os.environ["PYTHONPATH"] = str(PROJECTS / "procrastinate")
    output_of(*command, "schema", "--apply")
    expect_in(output_of(*command, "healthchecks"), "Found procrastinate_jobs table: OK")
    db.execute("CREATE TABLE runs (number int)")
    with running("first.log", *worker), running("second.log", *worker):
        soon("the workers register", lambda: value(db, "SELECT count(*) FROM procrastinate_workers") == 2, 60)
        db.execute("LISTEN procrastinate_any_queue_v1")
        output_of(INSTALLED, "-m", "jobs")
        first, *_ = db.notifies(timeout=20, stop_after=1)
        expect(json.loads(first.payload), {"type": "job_inserted", "job_id": 1})
        soon(
            "the jobs end", lambda: not rows(db, "SELECT FROM procrastinate_jobs WHERE status IN ('todo', 'doing')"), 60
        )
    expect(rows(db, "SELECT number FROM runs ORDER BY number"), [(number,) for number in range(26)])
    expect(job_counts(), [("cancelled", 0, 1), ("failed", 3, 1), ("succeeded", 1, 26), ("succeeded", 2, 1)])
    # Triggers write the events.
    events = dict(rows(db, "SELECT type::text, count(*) FROM procrastinate_events GROUP BY 1"))
    expect([events[kind] for kind in ("deferred", "started", "deferred_for_retry", "succeeded")], [29, 31, 3, 27])
    expect(rows(db, "SELECT id FROM procrastinate_workers"), [])


def river(db):
    output_of(INSTALLED, "up")
    db.execute("CREATE TABLE runs (number int)")
    # The output also has the errors that River logs.
    expect(output_of(INSTALLED, "work"), "24 jobs\n")
    expect(rows(db, "SELECT number FROM runs ORDER BY number"), [(number,) for number in range(23)])
    jobs = rows(db, "SELECT state::text, attempt, count(*) FROM river_job GROUP BY 1, 2 ORDER BY 1, 2")
    expect(jobs, [("cancelled", 0, 1), ("completed", 1, 22), ("completed", 2, 1)])
    output_of(INSTALLED, "down")
    expect(rows(db, TABLES), [("runs",)])


def mlflow(db):
    url = URL.replace("://", "+psycopg2://")
    os.environ.update(MLFLOW_TRACKING_URI=url, MLFLOW_DISABLE_TELEMETRY="true")
    output_of(script("mlflow"), "db", "upgrade", url)
    output = output_of(INSTALLED, PROJECTS / "mlflow/runs.py")
    expect_in(output, "found ['4', '2']", "history [3.0, 1.5, 1.0]", "champion rate 4")
    output_of(script("mlflow"), "gc", "--backend-store-uri", url)
    expect(rows(db, "SELECT name FROM runs ORDER BY name"), [("rate 2",), ("rate 4",)])


def superset(db):
    def run(*arguments):
        return output_of(script("superset"), *arguments)

    url = URL.replace("://", "+psycopg2://")
    Path("config.py").write_text(f"SQLALCHEMY_DATABASE_URI = {url!r}\nSECRET_KEY = 'only for this test'\n")
    os.environ.update(SUPERSET_CONFIG_PATH=os.path.abspath("config.py"), SUPERSET_HOME=FOLDER)
    run("db", "upgrade")
    run("init")
    names = ["--username=ann", "--firstname=Ann", "--lastname=Lee", "--email=ann@example.com"]
    run("fab", "create-admin", *names, "--password=secret")
    roles = "ab_user JOIN ab_user_role ON user_id = ab_user.id JOIN ab_role ON role_id = ab_role.id"
    expect(rows(db, f"SELECT username, name FROM {roles}"), [("ann", "Admin")])
    expect_in([name for (name,) in rows(db, "SELECT name FROM ab_role")], "Alpha", "Gamma", "sql_lab")


def create_accounts(db):
    for file in sorted(PROJECTS.glob("migrations/*.up.sql")):
        db.execute(file.read_text())


def langchain(_):
    cql = os.environ.get("HOLDFAST_CQL", "").split()
    output = output_of(INSTALLED, PROJECTS / "langchain/stores.py", URL.replace("://", "+psycopg://"), *cql)
    expect_in(output, "PGVector works", "PGVectorStore works", *(["Cassandra works"] if cql else []))


def postgraphile(db):
    def ask(query):
        headers = {"content-type": "application/json"}
        return download(urllib.request.Request(url, json.dumps({"query": query}).encode(), headers))

    db.execute("CREATE TABLE authors (id serial PRIMARY KEY, name text NOT NULL)")
    db.execute("CREATE TABLE books (id serial PRIMARY KEY, author_id int REFERENCES authors, title text)")
    db.execute("CREATE VIEW titles AS SELECT title FROM books")
    port = free_port()
    url = f"http://127.0.0.1:{port}/graphql"
    with running("server.log", Path(INSTALLED, ".bin/postgraphile"), "-c", URL, "-n", "127.0.0.1", "-p", str(port)):
        soon("the server answers", lambda: ask("{ nodeId }"))
        ask('mutation { createAuthor(input: {author: {name: "Ann"}}) { author { id } } }')
        ask('mutation { createBook(input: {book: {authorId: 1, title: "Maps"}}) { book { id } } }')
        ask('mutation { updateBookById(input: {id: 1, bookPatch: {title: "Seas"}}) { book { id } } }')
        answer = ask("{ allTitles { totalCount } authorById(id: 1) { name booksByAuthorId { nodes { title } } } }")
    author = {"name": "Ann", "booksByAuthorId": {"nodes": [{"title": "Seas"}]}}
    expect(json.loads(answer), {"data": {"allTitles": {"totalCount": 1}, "authorById": author}})


def psql(db):
    def run(command):
        return output_of(INSTALLED, "--no-psqlrc", "--no-align", "--command", command)

    create_accounts(db)
    expect_in(run(r"\d+"), "public|accounts|table|postgres|permanent|heap|", "public|wealth|view|")
    expect_in(run(r"\d+ accounts"), "generated always as identity", '"is_covered" CHECK', 'TABLE "holders" CONSTRAINT')
    expect_in(run(r"\d+ wealth"), "total|numeric|", "View definition:", "GROUP BY")
    expect_in(run(r"\di+"), "public|holders_of_account|index|postgres|holders|")
    expect_in(run(r"\dT+"), "account_state", "closed")
    expect_in(run(r"\l+"), f"{DATABASE}|postgres|UTF8|")
    with connect(dbname=DATABASE, application_name="holder") as holder:
        holder.execute("BEGIN; LOCK TABLE owners")
        sessions = "pg_stat_activity JOIN pg_locks USING (pid) WHERE relation = 'owners'::regclass"
        expect_in(
            run(f"SELECT application_name, state, mode FROM {sessions}"),
            "holder|idle in transaction|AccessExclusiveLock",
        )
        expect_in(run(f"SELECT pg_terminate_backend(pid) FROM {sessions}"), "\nt\n")
        expect(value(db, "SELECT count(*) FROM owners"), 2)
        fails(lambda: holder.execute("COMMIT"), "57P01")


def postgres_exporter(db):
    create_accounts(db)
    address = f"127.0.0.1:{free_port()}"
    os.environ["DATA_SOURCE_NAME"] = f"{URL}?sslmode=disable"
    with running("exporter.log", INSTALLED, f"--web.listen-address={address}"):
        soon("the exporter answers", lambda: download(f"http://{address}/metrics"))
        metrics = download(f"http://{address}/metrics")
    names = ["pg_database_size_bytes", "pg_locks_count", "pg_stat_activity_count", "pg_stat_database_numbackends"]
    expect_in(metrics, "\npg_up 1\n", *(f"\n{name}{{" for name in names))


os.chdir(FOLDER)
os.environ.update(PGHOST=HOST, PGPORT=PORT, PGUSER="postgres", PGDATABASE=DATABASE)
with connect() as connection:
    connection.execute(f"DROP DATABASE IF EXISTS {DATABASE}")
    connection.execute(f"CREATE DATABASE {DATABASE}")
with connect(dbname=DATABASE) as connection:
    globals()[DATABASE](connection)
