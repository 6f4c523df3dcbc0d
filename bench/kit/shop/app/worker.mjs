/** The shop's worker, which ships the queued orders. It exits at any error, and relies on being restarted. */
import { query, redis } from './stores.mjs';

process.on('SIGTERM', () => process.exit());
await query('select 1');
for (;;) {
  const id = await redis('BRPOP orders 1');
  if (id === undefined) continue;
  await query("update orders set state = 'shipped' where id = $1", id);
  console.log(`shipped order ${id}`);
}
