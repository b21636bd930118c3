// Changes the columns of the tasks in one transaction.

exports.up = (tables, { DATE, DECIMAL, ENUM, JSONB }) =>
  tables.sequelize.transaction(async (transaction) => {
    await tables.renameColumn("tasks", "name", "title", { transaction });
    await tables.changeColumn("tasks", "hours", { type: DECIMAL(4, 1), allowNull: false, defaultValue: 1 }, { transaction });
    await tables.addColumn("tasks", "due", DATE, { transaction });
    await tables.addColumn("tasks", "details", JSONB, { transaction });
    await tables.addColumn("tasks", "state", { type: ENUM("open", "done"), defaultValue: "open" }, { transaction });
    await tables.addIndex("tasks", ["teamId", "title"], { unique: true, where: { state: "open" }, transaction });
  });

exports.down = async (tables, { INTEGER }) => {
  for (const name of ["state", "details", "due"]) await tables.removeColumn("tasks", name);
  await tables.dropEnum("enum_tasks_state");
  await tables.changeColumn("tasks", "hours", INTEGER);
  await tables.renameColumn("tasks", "title", "name");
};
