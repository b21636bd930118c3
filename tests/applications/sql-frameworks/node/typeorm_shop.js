// Migrates an empty database with TypeORM, compares the tables with the entities, uses them, and undoes the migrations.
// The variables PGHOST, PGPORT, PGUSER and PGDATABASE name the database.

const assert = require("node:assert/strict");
const { DataSource, EntitySchema, ILike, Table, TableColumn, TableIndex } = require("typeorm");

const Customer = new EntitySchema({
  name: "customer",
  columns: {
    id: { type: "uuid", primary: true, generated: "uuid" },
    name: { type: "varchar", length: 80, unique: true },
    level: { type: "enum", enum: ["new", "regular"], nullable: true },
  },
  relations: { purchases: { type: "one-to-many", target: "purchase", inverseSide: "customer", cascade: true } },
});
const Purchase = new EntitySchema({
  name: "purchase",
  columns: {
    id: { type: "int", primary: true, generated: true },
    total: { type: "numeric", precision: 9, scale: 2 },
    details: { type: "jsonb", default: {} },
    placed: { type: "timestamptz", createDate: true },
  },
  relations: {
    customer: { type: "many-to-one", target: "customer", inverseSide: "purchases", onDelete: "CASCADE" },
    tags: { type: "many-to-many", target: "tag", joinTable: true, cascade: true },
  },
  indices: [{ name: "large_purchases", columns: ["placed"], where: "total > 100" }],
  checks: [{ name: "total_is_positive", expression: "total > 0" }],
});
const Tag = new EntitySchema({ name: "tag", columns: { name: { type: "text", primary: true } } });

/** Returns the statements that TypeORM would write into a new migration. */
const missingChanges = (source) => source.driver.createSchemaBuilder().log();

class Customers1700000000001 {
  async up(runner) {
    const id = { name: "id", type: "uuid", isPrimary: true, isGenerated: true, generationStrategy: "uuid" };
    await runner.createTable(new Table({ name: "customer", columns: [id, { name: "login", type: "varchar", length: "80" }] }));
    await runner.query("INSERT INTO customer (login) VALUES ('ann')");
  }

  down = (runner) => runner.dropTable("customer");
}

class Levels1700000000002 {
  async up(runner) {
    await runner.renameColumn("customer", "login", "name");
    await runner.addColumn("customer", new TableColumn({ name: "level", type: "enum", enum: ["new"], isNullable: true }));
    await runner.createIndex("customer", new TableIndex({ name: "levels", columnNames: ["level"] }));
  }

  async down(runner) {
    await runner.dropIndex("customer", "levels");
    await runner.dropColumn("customer", "level");
    await runner.renameColumn("customer", "name", "login");
  }
}

/** Runs the statements of `migration:generate`. They add a value to the enum type, and create the other tables. */
class Generated1700000000003 {
  async up(runner) {
    for (const { query } of generated.upQueries) await runner.query(query);
  }

  async down(runner) {
    for (const { query } of generated.downQueries.toReversed()) await runner.query(query);
  }
}
let generated;

function connect(...migrations) {
  const options = { type: "postgres", database: process.env.PGDATABASE, entities: [Customer, Purchase, Tag], migrations };
  return new DataSource(options).initialize();
}

async function use(source) {
  const [customers, purchases] = [source.getRepository(Customer), source.getRepository(Purchase)];
  const gift = { total: 120, details: { gift: true }, tags: [{ name: "books" }, { name: "toys" }] };
  await customers.save({ name: "bob", purchases: [gift, { total: 5.5 }] });
  const page = { where: { name: ILike("B%") }, relations: { purchases: { tags: true } }, order: { name: "ASC" }, take: 1 };
  const [[bob], count] = await customers.findAndCount(page);
  assert.deepEqual([count, bob.purchases.map(({ tags }) => tags.length).sort()], [1, [0, 2]]);
  const sum = purchases.createQueryBuilder("p").select("sum(p.total)", "sum").where("p.details @> :gift", { gift: gift.details });
  assert.deepEqual(await sum.getRawOne(), { sum: "120.00" });
  const failing = source.transaction("SERIALIZABLE", async (manager) => {
    await manager.findOneOrFail(Customer, { where: { name: "bob" }, lock: { mode: "pessimistic_write" } });
    await manager.upsert(Customer, { name: "bob", level: "regular" }, ["name"]);
    await manager.decrement(Purchase, { customer: { id: bob.id } }, "total", 10);
  });
  await assert.rejects(failing, { code: "23514", constraint: "total_is_positive" });
  assert.equal(await customers.countBy({ level: "regular" }), 0);
  await customers.delete({ name: "bob" });
  assert.equal(await purchases.count(), 0);
}

async function main() {
  const handwritten = [Customers1700000000001, Levels1700000000002];
  let source = await connect(...handwritten);
  await source.runMigrations();
  generated = await missingChanges(source);
  await source.destroy();

  source = await connect(...handwritten, Generated1700000000003);
  assert.equal((await source.runMigrations()).length, 1);
  assert.deepEqual((await missingChanges(source)).upQueries, []);
  await use(source);
  await source.undoLastMigration();
  await source.undoLastMigration();
  assert.deepEqual(await source.query("SELECT login FROM customer"), [{ login: "ann" }]);
  await source.undoLastMigration();

  await source.synchronize();
  await source.synchronize(true);
  assert.deepEqual((await missingChanges(source)).upQueries, []);
  await source.destroy();
  console.log("done");
}

main();
