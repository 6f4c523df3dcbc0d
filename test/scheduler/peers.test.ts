/**
 * Runs test tables adapted from other schedulers. Each file in test/scheduler/peers/*.json names its source
 * file and cases. A case where Gantry differs is marked `differs` (on purpose) or `wrong` (a bug), and fails
 * once it no longer differs, so that the mark gets removed.
 */
import { describe, expect, it } from 'vitest';
import { comparable, outcomeOf } from './peers/peer-case.ts';
import { peerFiles } from './peers/peer-files.ts';

for (const { peer, source, tables } of peerFiles()) {
  for (const table of tables) {
    describe(`${peer}: ${table.name} (${source})`, () => {
      for (const one of table.cases) {
        it(one.name, () => {
          const outcome = comparable(table, outcomeOf(table, one));
          const expected = comparable(table, one.expect);
          if (one.differs ?? one.wrong) expect(outcome).not.toEqual(expected);
          else expect(outcome).toEqual(expected);
        });
      }
    });
  }
}
