// @module-tag ci
/** The benchmark `overcommit` imitates a node for the agent's own code, so it must follow what that code reads. */
import { expect, it } from 'vitest';
import { run } from '../../bench/scheduling/overcommit.ts';

it('a simulated node does more batch work in a day with overcommit', async () => {
  const [table] = await run(['1', '1', '0']);
  const [, without, withIt] = table!.rows[0]!;
  expect(withIt).toBeGreaterThan(1.2 * Number(without));
});
