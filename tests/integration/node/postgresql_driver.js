// Tests node-postgres, which sends parameters as text and without types. An error ends the program with an exit code
// other than 0. `node postgresql_driver.js HOST:PORT` runs it, if NODE_PATH names the folder with the driver.

'use strict';

const assert = require('node:assert/strict');
const { Pool } = require('pg');
const Cursor = require('pg-cursor');

const ROWS = 300;

// A value for each data type. The driver returns `int8` and `numeric` as strings.
const VALUES = {
  bool: true,
  int2: -7,
  int4: -(2 ** 31),
  int8: '-9223372036854775808',
  float8: 2.5e300,
  numeric: '-12345678901234567890.1230',
  text: "Grüße '",
  varchar: null,
  bytea: Buffer.from([0, 255, 16]),
  date: new Date(2024, 1, 29),
  timestamp: new Date(2024, 1, 29, 12, 0, 0, 123),
  timestamptz: new Date('2024-02-29T12:00:00.5Z'),
  uuid: 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11',
  jsonb: { a: [1, null, 'b'] },
  'int[]': [1, null, 3],
  'text[]': ['a,b', '"', ''],
};

async function types(pool) {
  const names = Object.keys(VALUES);
  await pool.query(`CREATE TABLE samples (${names.map((name) => `"${name}" ${name}`)})`);
  await pool.query(`INSERT INTO samples VALUES (${names.map((_, at) => `$${at + 1}`)})`, Object.values(VALUES));
  assert.deepEqual((await pool.query('SELECT * FROM samples')).rows, [VALUES]);
}

// A query with a name is prepared once on each connection of the pool.
async function preparedStatements(pool) {
  await pool.query('CREATE TABLE items (id serial PRIMARY KEY, number int NOT NULL UNIQUE)');
  const numbers = Array.from({ length: ROWS }, (_, number) => number);
  const insert = { name: 'insert', text: 'INSERT INTO items (number) VALUES ($1) RETURNING id' };
  const results = await Promise.all(numbers.slice(0, 20).map((number) => pool.query(insert, [number])));
  assert.equal(new Set(results.map((result) => result.rows[0].id)).size, 20);
  const rest = await pool.query('INSERT INTO items (number) SELECT * FROM unnest($1::int[])', [numbers.slice(20)]);
  assert.deepEqual([rest.command, rest.rowCount], ['INSERT', ROWS - 20]);
  const found = await pool.query('SELECT number FROM items WHERE number = ANY($1) ORDER BY 1 LIMIT $2', [[9, 5, 7], 2]);
  assert.deepEqual(found.rows, [{ number: 5 }, { number: 7 }]);
}

async function transactions(client) {
  await client.query('BEGIN');
  await client.query('DELETE FROM items');
  await client.query('ROLLBACK');
  await client.query('BEGIN');
  await client.query('INSERT INTO items (number) VALUES ($1)', [ROWS]);
  await client.query('SAVEPOINT before');
  await client.query('DELETE FROM items WHERE number > $1', [1]);
  const duplicate = { code: '23505', table: 'items', constraint: 'items_number_key' };
  await assert.rejects(client.query('INSERT INTO items (number) VALUES ($1)', [1]), duplicate);
  await assert.rejects(client.query('SELECT 1'), { code: '25P02' });
  await client.query('ROLLBACK TO before');
  const [commit, count] = await client.query('COMMIT; SELECT count(*)::int FROM items');
  assert.deepEqual([commit.command, count.rows], ['COMMIT', [{ count: ROWS + 1 }]]);
}

async function errors(client) {
  await assert.rejects(client.query('SELECT * FROM missing'), { code: '42P01', position: '15' });
  await assert.rejects(client.query('SELECT $1::int', ['one']), { code: '22P02' });
  await assert.rejects(client.query('UPDATE items SET number = $1', [null]), { code: '23502', column: 'number' });
}

async function cursors(client) {
  const text = 'SELECT number FROM items WHERE number < $1 ORDER BY number';
  const cursor = client.query(new Cursor(text, [ROWS]));
  for (const [first, length] of [[0, 128], [128, 128], [256, ROWS - 256]]) {
    const rows = await cursor.read(128);
    assert.deepEqual([rows[0].number, rows.length], [first, length]);
  }
  assert.deepEqual(await cursor.read(128), []);
  const unfinished = client.query(new Cursor(text, [ROWS]));
  await unfinished.read(1);
  await unfinished.close();
  assert.equal((await client.query(text, [3])).rowCount, 3);
}

async function main() {
  const pool = new Pool({ connectionString: `postgresql://postgres@${process.argv[2]}/postgres`, max: 4 });
  await types(pool);
  await preparedStatements(pool);
  const client = await pool.connect();
  await transactions(client);
  await errors(client);
  await cursors(client);
  client.release();
  await pool.end();
  console.log('done');
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
