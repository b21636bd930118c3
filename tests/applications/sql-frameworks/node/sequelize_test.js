// Tests Sequelize's models on the tables that the migrations have created.

const assert = require("node:assert/strict");
const { after, before, test } = require("node:test");
const { DataTypes, Op, Sequelize, UniqueConstraintError, col, fn } = require("sequelize");

const { DATE, DECIMAL, ENUM, JSONB, STRING } = DataTypes;
const db = new Sequelize({ ...require("./config/config"), define: { timestamps: false } });
const Team = db.define("team", { name: { type: STRING, unique: true } });
const Task = db.define("task", { title: STRING(20), hours: DECIMAL(4, 1), due: DATE, details: JSONB, state: { type: ENUM("open", "done"), defaultValue: "open" } });
const Label = db.define("label", { name: STRING });
Team.hasMany(Task, { onDelete: "CASCADE" });
Task.belongsToMany(Label, { through: "task_labels" });
const due = new Date("2024-02-29T23:00:00Z");

before(async () => {
  const tasks = [{ title: "Plan", hours: 2.5, due, details: { size: 3 }, labels: [{ name: "urgent" }] }, { title: "Build" }];
  await Team.create({ name: "core", tasks }, { include: { model: Task, include: Label } });
});
after(() => db.close());

test("queries", async () => {
  const where = { title: { [Op.iLike]: "p%" }, "details.size": { [Op.gt]: 2 } };
  const [team] = await Team.findAll({ include: { model: Task, where, include: Label }, limit: 1 });
  assert.deepEqual([team.tasks[0].due, team.tasks[0].labels[0].name], [due, "urgent"]);
  const sums = await Task.findAll({ attributes: ["state", [fn("sum", col("hours")), "sum"]], group: "state", raw: true });
  assert.deepEqual(sums, [{ state: "open", sum: "3.5" }]);
  assert.deepEqual(await db.query("SELECT max(due)::text FROM tasks", { plain: true }), { max: "2024-03-01 01:00:00+02" });
});

test("transactions and upserts", async () => {
  const failing = db.transaction(async (transaction) => {
    const task = await Task.findOne({ where: { title: "Plan" }, lock: true, skipLocked: true, transaction });
    await task.increment("hours", { transaction });
    await task.update({ title: "Build" }, { transaction });
  });
  await assert.rejects(failing, UniqueConstraintError);
  assert.equal(await Task.sum("hours"), 3.5);
  assert.equal((await Team.upsert({ name: "core" }))[0].id, 1);
});

test("findOrCreate creates one row, also for concurrent calls", async () => {
  const findOrCreate = (name) => Team.findOrCreate({ where: { name } });
  const [core, isNew] = await findOrCreate("core");
  assert.deepEqual([core.id, isNew], [1, false]);
  const results = await Promise.all(Array(5).fill("web").map(findOrCreate));
  assert.equal(results.filter(([, created]) => created).length, 1);
  assert.equal(new Set(results.map(([team]) => team.id)).size, 1);
  // Sequelize's function catches the violation, and Sequelize reads the column from its detail.
  const clash = Team.findOrCreate({ where: { id: 100 }, defaults: { name: "core" } });
  await assert.rejects(clash, { name: "SequelizeUniqueConstraintError", fields: { name: "core" } });
});

test("introspection", async () => {
  const tables = db.getQueryInterface();
  const { hours, state } = await tables.describeTable("tasks");
  assert.deepEqual([hours.type, hours.allowNull, state.special, state.defaultValue], ["NUMERIC", false, ["open", "done"], "open"]);
  assert.deepEqual((await tables.showIndex("tasks")).map(({ name }) => name), ["tasks_pkey", "tasks_team_id_title"]);
  assert.equal((await tables.getForeignKeyReferencesForTable("tasks"))[0].referencedTableName, "teams");
});

test("sync adds a new column", async () => {
  const Colored = db.define("colored", { name: STRING, color: { type: STRING, defaultValue: "red" } }, { tableName: "labels" });
  await Colored.sync({ alter: true });
  assert.deepEqual(await Colored.findAll({ raw: true }), [{ id: 1, name: "urgent", color: "red" }]);
});

test("sync creates an enum and adds a value", async () => {
  const withSizes = (...sizes) => db.define("shirt", { size: ENUM(...sizes) });
  await withSizes("small", "large").sync();
  const Shirt = await withSizes("small", "medium", "large").sync({ alter: true });
  await Shirt.bulkCreate([{ size: "large" }, { size: "medium" }, { size: "small" }]);
  assert.deepEqual((await Shirt.findAll({ order: ["size"] })).map(({ size }) => size), ["small", "medium", "large"]);
  await assert.rejects(Shirt.create({ size: "huge" }), /invalid input value for enum/);
  await Shirt.drop({});
});
