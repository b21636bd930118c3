// Creates the tables of `sequelize_test.js`.

exports.up = async (tables, { INTEGER, STRING }) => {
  const id = { type: INTEGER, primaryKey: true, autoIncrement: true };
  const key = (model) => ({ type: INTEGER, references: { model }, onDelete: "CASCADE" });
  await tables.createTable("teams", { id, name: { type: STRING, unique: true } });
  await tables.createTable("tasks", { id, name: STRING(20), hours: INTEGER, teamId: key("teams") });
  await tables.createTable("labels", { id, name: STRING });
  await tables.createTable("task_labels", { taskId: { ...key("tasks"), primaryKey: true }, labelId: { ...key("labels"), primaryKey: true } });
};

exports.down = async (tables) => {
  for (const name of ["task_labels", "labels", "tasks", "teams"]) await tables.dropTable(name);
};
