/** Creates the shop's tables. */
import { query } from './stores.mjs';

await query(
  "create table if not exists orders (id int primary key, items text, state text default 'placed')",
);
await query('create table if not exists reports (run text primary key, counts text)');
process.exit();
