/** A new command must say whether it runs on macOS and Windows. platforms.test.ts runs the cases. */
import { expect, it } from 'vitest';
import { commandTable } from '../../../cli/command-table.ts';
import { clientCases, loginCommands, mixedCommands } from './command-cases.ts';

it('every command either sets `requires` in its row or has a case in command-cases.ts', () => {
  const portable = commandTable.filter(({ requires }) => !requires).map(({ name }) => name);
  const covered = [...Object.keys(clientCases), ...loginCommands, ...mixedCommands, 'build'];
  expect(portable.sort()).toEqual(covered.sort());
});
