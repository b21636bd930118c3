// Tells Sequelize where the database is. With an offset as its zone, Sequelize sends `SET TIME ZONE INTERVAL`.

const { PGHOST, PGPORT, PGUSER, PGDATABASE } = process.env;
module.exports = { dialect: "postgres", host: PGHOST, port: PGPORT, username: PGUSER, database: PGDATABASE, timezone: "+02:00", logging: false };
