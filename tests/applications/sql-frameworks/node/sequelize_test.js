// Tests Sequelize's models on the tables that the migrations have created.

const assert = require("node:assert/strict");
const { after, before, test } = require("node:test");
const { DataTypes, Op, Sequelize, UniqueConstraintError, col, fn } = require("sequelize");

const { DATE, DECIMAL, JSONB, STRING } = DataTypes;
const db = new Sequelize({ ...require("./config/config"), define: { timestamps: false } });
const Team = db.define("team", { name: { type: STRING, unique: true } });
const Task = db.define("task", { title: STRING(20), hours: DECIMAL(4, 1), due: DATE, details: JSONB, state: { type: STRING(10), defaultValue: "open" } });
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

test("introspection", async () => {
  const tables = db.getQueryInterface();
  const { hours, state } = await tables.describeTable("tasks");
  assert.deepEqual([hours.type, hours.allowNull, state.type, state.defaultValue], ["NUMERIC", false, "CHARACTER VARYING(10)", "open"]);
  assert.deepEqual((await tables.showIndex("tasks")).map(({ name }) => name), ["tasks_pkey", "tasks_team_id_title"]);
  assert.equal((await tables.getForeignKeyReferencesForTable("tasks"))[0].referencedTableName, "teams");
});

test("sync adds a new column", async () => {
  const Colored = db.define("colored", { name: STRING, color: { type: STRING, defaultValue: "red" } }, { tableName: "labels" });
  await Colored.sync({ alter: true });
  assert.deepEqual(await Colored.findAll({ raw: true }), [{ id: 1, name: "urgent", color: "red" }]);
});
